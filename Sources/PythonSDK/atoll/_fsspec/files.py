"""The file objects of the fsspec file system."""

import dis
import inspect
import io
import sys
import tempfile
import warnings
from collections.abc import Callable
from typing import IO, Any

from fsspec.spec import AbstractBufferedFile

from .._api.catalog import Record
from .._api.files import ReadState
from .._api.source import Source
from .location import Location

# The request that opens a file also fetches this much, so a small file needs no other.
_HEAD_BYTES = 64 << 10


class Reader(AbstractBufferedFile):  # type: ignore[misc]
    """Reads the content that the file had when it was opened. So does a pickled copy."""

    def __init__(
        self,
        fs: Any,
        location: Location,
        block_size: int | None,
        cache_type: str,
        cache_options: dict[str, Any] | None,
        state: ReadState | None = None,
    ) -> None:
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
        return _reopen, (self.fs, self.path, self._location.files.record, self._options, self._state), {"loc": self.loc}

    @property
    def _identity(self) -> tuple[str, str, str | None]:
        return self._location.files.record.id, self._location.path, self._state.etag

    def _fetch_range(self, start: int, end: int) -> bytes:
        if min(end, self.size) <= len(self._head):
            return self._head[start:end]
        return b"".join(self._location.read(self._state, start, end))


def _reopen(fs: Any, path: str, record: Record, options: tuple[int | None, str, dict[str, Any] | None], state: ReadState) -> Reader:
    return Reader(fs, fs._locate(path, record), *options, state)


class Writer(io.BufferedIOBase):
    """Collects the content in a temporary file, so that the upload is atomic and can be retried on another node.

    Without `autocommit`, as in an fsspec transaction, the upload waits for `commit`.
    """

    def __init__(self, fs: Any, location: Location, mode: str, autocommit: bool) -> None:
        self.fs, self.path, self.mode, self.autocommit = fs, location.name, mode, autocommit
        self._location = location
        self._exception_at_open = sys.exc_info()[1]
        self._is_complete = True
        self._spool = tempfile.TemporaryFile()  # noqa: SIM115

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError(f"cannot pickle {self.path}: it is open for writing; pass its path instead")

    def __del__(self) -> None:
        if not self.closed and hasattr(self, "_spool"):
            self.discard()
            warnings.warn(f"atoll://{self.path} was not written because it was never closed", RuntimeWarning, stacklevel=1)

    def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
        if kind is not None and not self.closed:
            self.discard()
        self.close()

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._check_open()
        try:
            return self._spool.write(data)
        except OSError:
            self._is_complete = False
            raise

    def tell(self) -> int:
        self._check_open()
        return self._spool.tell()

    def close(self) -> None:
        if self.closed:
            return
        super().close()
        if sys.exc_info()[1] is not self._exception_at_open and _is_with_block_failing():
            self.discard()
        elif self.autocommit:
            self.commit()

    def commit(self) -> None:
        super().close()
        if self._spool.closed:
            return
        with self._spool:
            if not self._is_complete:
                raise OSError(f"cannot store {self.path}: a write to its temporary file failed; check the free space of TMPDIR")
            self._location.write(Source.of(self._spool), exclusive=self.mode == "xb")

    def discard(self) -> None:
        super().close()
        # Closing the raw file drops buffered bytes, whose write could fail.
        self._spool.raw.close()

    def _check_open(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")


class CompressingWriter(io.BufferedIOBase):
    """Closes the file after its compressor, which gzip, bz2 and lzma leave to the garbage collector."""

    def __init__(self, file: Writer, compress: Callable[..., IO[bytes]]) -> None:
        self._file = file
        self._compressor = compress(file, mode="w")

    def __del__(self) -> None:
        """Unlike the inherited finalizer, this does not store an abandoned file."""

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        return self._compressor.write(data)

    def close(self) -> None:
        if not self.closed:
            super().close()
            with self._file:
                self._compressor.close()


def _is_with_block_failing() -> bool:
    """Whether a caller is a `with` statement whose block raised.

    Wrappers such as `TextIOWrapper`, `fsspec.open` and pandas' handles call `close` without passing the exception on. `sys.exc_info`
    alone cannot tell them from a deliberate `close` in an `except` clause, which must store the file.
    """
    frame = inspect.currentframe()
    while frame is not None:
        if dis.opname[frame.f_code.co_code[frame.f_lasti]] == "WITH_EXCEPT_START":
            return True
        frame = frame.f_back
    return False
