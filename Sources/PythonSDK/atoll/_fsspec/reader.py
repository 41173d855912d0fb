"""The fsspec files that are open for reading."""

from typing import Any

from fsspec.caching import caches
from fsspec.spec import AbstractBufferedFile

from .. import _fork
from .._api.catalog import Record
from .._api.files import ReadState
from .location import Location

# The request that opens a file also fetches this much, so a small file needs no other.
_HEAD_BYTES = 64 << 10
# These caches are filled when the file is opened, and reads do not change them.
_CONSTANT_CACHES = ("all", "parts")


class Reader(AbstractBufferedFile):  # type: ignore[misc]
    """Reads the content that the file had when it was opened. So does a pickled or forked copy. Each call is atomic."""

    def __init__(
        self,
        fs: Any,
        location: Location,
        block_size: int | None,
        cache_type: str,
        cache_options: dict[str, Any] | None,
        state: ReadState | None = None,
    ) -> None:
        self._lock = _fork.lock()
        self._cache_process = _fork.process()
        self._location = location
        self._options = (block_size, cache_type, cache_options)
        self._state = state or ReadState()
        self._head = b"" if state else b"".join(location.read(self._state, 0, _HEAD_BYTES))
        super().__init__(fs, location.name, "rb", block_size, cache_type=cache_type, cache_options=cache_options, size=self._state.size)

    def __hash__(self) -> int:
        return hash(self._identity)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Reader) and self._identity == other._identity

    def __reduce__(self) -> tuple[Any, ...]:
        files = self._location.files
        return _reopen, (self.fs, self.path, files.record, self._options, self._state, files.version), {"loc": self.loc}

    def read(self, length: int | None = -1) -> Any:
        with self._lock.get():
            self._replace_inherited_cache()
            return super().read(length)

    def readuntil(self, char: bytes = b"\n", blocks: int | None = None) -> Any:
        with self._lock.get():
            return super().readuntil(char, blocks)

    def seek(self, loc: int, whence: int = 0) -> Any:
        with self._lock.get():
            return super().seek(loc, whence)

    def close(self) -> None:
        with self._lock.get():
            self._replace_inherited_cache()
            super().close()

    def _replace_inherited_cache(self) -> None:
        """A fork can copy a cache in the middle of an update, or without the thread that fills it."""
        if self._cache_process != _fork.process() and not self.closed:
            _, kind, options = self._options
            if kind not in _CONSTANT_CACHES:
                self.cache = caches[kind](self.blocksize, self._fetch_range, self.size, **(options or {}))
            self._cache_process = _fork.process()

    @property
    def _identity(self) -> tuple[str, str, str | None]:
        return self._location.files.record.id, self._location.path, self._state.etag

    def _fetch_range(self, start: int, end: int) -> bytes:
        if min(end, self.size) <= len(self._head):
            return self._head[start:end]
        return b"".join(self._location.read(self._state, start, end))


def _reopen(
    fs: Any, path: str, record: Record, options: tuple[int | None, str, dict[str, Any] | None], state: ReadState, version: int | None = None
) -> Reader:
    return Reader(fs, fs._locate(path, record, version), *options, state)
