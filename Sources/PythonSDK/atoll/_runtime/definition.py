"""The part of a function that the runtime needs to start workers for it."""

from .. import _mounts, _unsupported
from .._api.catalog import Record
from .._declarations.marks import Marks
from ..client import Client
from ..exception import UnsupportedError
from .options import INPUTS_MAX, Options, check_distinct
from .protocol import Call, Settings

# The tag of an image's `run_function` step.
BUILD_TAG = "build"


class Wrapper:
    """What a decorator of an app makes of a function or class."""

    def _sources(self) -> list[object]:
        """The code and the values that a local call depends on."""
        raise NotImplementedError


class Definition(Wrapper):
    """A function's identity, options and mounts. The subclass `Function` sets them, and adds the methods that make calls."""

    name: str
    _tag: str
    _options: Options
    _marks: Marks
    _is_async: bool
    # A method's name, and the pickled arguments of its class.
    _method = ""
    _parameters = b""

    @property
    def _endpoint(self) -> tuple[str, str, bytes]:
        return self._tag, self._method, self._parameters

    @property
    def _has_own_server(self) -> bool:
        return self._marks.web is not None and self._marks.web.kind == "server"

    @property
    def _is_single_use(self) -> bool:
        return self._options.is_single_use and not self._has_own_server

    @property
    def _request_refusal(self) -> str | None:
        """Why the endpoint answers every request with status 401."""
        if self._marks.web is None or not self._marks.web.requires_proxy_auth:
            return None
        return _unsupported.message("requires_proxy_auth", "requires_proxy_auth")

    @property
    def _max_inputs(self) -> int:
        if self._has_own_server:
            # Its calls are connections, which a client may keep open while they are idle.
            return INPUTS_MAX
        return 1 if self._options.is_single_use else self._options.max_inputs

    def _check_supported(self) -> None:
        if refusal := self._options.refusal or self._marks.refusal:
            raise UnsupportedError(f"cannot call {self.name}: {refusal}")
        if self._max_inputs > 1 and not all(bucket.read_only for bucket in self._options.buckets.values()):
            _unsupported.refuse(f"a writable CloudBucketMount for the concurrent calls of {self.name}", "concurrent_bucket")

    def _call(self, arguments: bytes) -> Call:
        self._check_supported()
        web = self._marks.web
        is_async = self._is_async if web is None or web.kind == "fastapi" else web.kind != "wsgi"
        return Call(arguments, self._method, is_async, self._marks.is_batched, web)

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
        return Settings(
            tag=self._tag,
            name=self.name.removesuffix(f".{self._method}"),
            mounts=mounts,
            buckets=tuple(options.buckets.items()),
            regions=options.regions,
            timeout=options.timeout,
            retries=options.retries,
            # Only one process can listen on the server's port, or be a volume's exclusive writer.
            max_workers=1 if self._has_own_server or options.has_exclusive_mount else options.max_workers,
            idle_timeout=options.idle_timeout,
            parameters=self._parameters,
            env=options.env,
            secrets=options.secrets,
            has_declared_secrets=options.has_declared_secrets,
            has_image=options.image is not None,
            has_exit_hooks=options.has_exit_hooks or self._marks.web is not None,
            startup_timeout=options.startup_timeout + (self._marks.web.startup_timeout if self._marks.web else 0),
            max_inputs=self._max_inputs,
            is_single_use=self._is_single_use,
        )
