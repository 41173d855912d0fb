"""The part of a function that the runtime needs to start workers for it."""

from .. import _mounts
from .._api.catalog import Record
from ..client import Client
from .options import Options, check_distinct
from .protocol import Settings


class Definition:
    """A function's identity, options and mounts. The subclass `Function` sets them, and adds the methods that make calls."""

    name: str
    _tag: str
    _options: Options

    def _is_resolved(self) -> bool:
        return all(handle.is_hydrated for handle in self._options.mounts.values())

    def _check_mounts(self, client: Client) -> None:
        """Look up every file system without creating any."""
        records = {path: handle._binding.resolve(client, may_create=False) for path, handle in self._options.mounts.items()}
        check_distinct({path: record.id for path, record in records.items() if record is not None})

    def _prepare_mounts(self) -> None:
        for handle in self._options.mounts.values():
            handle._prepare_mount()

    def _records(self) -> dict[str, Record]:
        return {path: handle._binding.record for path, handle in self._options.mounts.items() if handle._binding.record is not None}

    def _settings(self) -> Settings:
        options = self._options
        mounts = tuple((path, _mounts.Source(handle._record(), handle._pinned_options())) for path, handle in options.mounts.items())
        check_distinct({path: source.record.id for path, source in mounts})
        limits = (options.timeout, options.retries, options.max_workers, options.idle_timeout)
        return Settings(self._tag, self.name, mounts, tuple(options.buckets.items()), options.regions, *limits)
