"""The fsspec files that are open for writing."""

import dis
import inspect
import io
import multiprocessing.util
import os
import sys
import tempfile
from collections.abc import Callable
from typing import IO, Any

from .. import _fork, _output
from .._api.source import Source
from .location import Location, os_errors


class Writer(io.BufferedIOBase):
    """Collects the content in a temporary file, so that the upload is atomic and can be retried on another node.

    The content is stored, or the caller gets an error, or a line on standard error reports the loss. That line is not a warning, because
    many programs filter those. Without `autocommit`, as in an fsspec transaction, the upload waits for `commit`.
    `start` is the size of the file that is appended to.
    """

    def __init__(self, fs: Any, location: Location, mode: str, autocommit: bool, start: int) -> None:
        self.fs, self.path, self.mode, self.autocommit = fs, location.name, mode, autocommit
        self._location = location
        self._position = start
        self._owner = _fork.Owner("a file that is open for writing", "open it in the process that writes it")
        self._lock = _fork.lock()
        self._exception_at_open = sys.exc_info()[1]
        self._is_complete = True
        self._is_finalizing = False
        # Unbuffered, or a forked child would flush its copy of the buffer into the shared file.
        self._spool = tempfile.TemporaryFile(buffering=0)  # noqa: SIM115
        # Finalizers may never run. Unlike atexit, this also covers the children of multiprocessing, and runs only in this process.
        message = f"atoll://{self.path} has not been stored, and the process is exiting; close the file earlier"
        self._exit_notice = multiprocessing.util.Finalize(None, _output.notice, (message,), exitpriority=-1000)

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError(f"cannot pickle {self.path}: it is open for writing; pass its path instead")

    def __del__(self) -> None:
        if hasattr(self, "_exit_notice"):
            self._drop("it was never committed" if self.closed else "it was never closed; call close() or use `with`")

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is None:
            self.close()
        else:
            self._close(error)

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        with self._lock.get():
            self._check_open()
            self._check_owner()
            size = memoryview(data).nbytes
            try:
                written = self._spool.write(data)
                while written < size:
                    written += self._spool.write(memoryview(data).cast("B")[written:])
            except OSError:
                self._is_complete = False
                raise
            self._position += size
            return size

    def tell(self) -> int:
        self._check_open()
        return self._position

    def seekable(self) -> bool:
        """`TextIOWrapper` would append another byte order mark to a file that is not seekable."""
        return self.mode == "ab"

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        if not self.seekable() or offset != (self.tell() if whence == os.SEEK_SET else 0):
            raise io.UnsupportedOperation(f"cannot seek in {self.path}: it is written sequentially; use a mount")
        return self.tell()

    def close(self) -> None:
        error = sys.exc_info()[1]
        if error is self._exception_at_open or not _is_with_block_unwinding():
            error = None
        if isinstance(error, Exception) and not self.closed:
            # The block may be another file's, whose handler closes this one on purpose and swallows the exception.
            self._drop(f"it was closed while a `with` block failed with {error!r}")
        self._close(error)

    def commit(self) -> None:
        with self._lock.get():
            super().close()
            if sys.is_finalizing():
                # The HTTP client cannot run without the import system.
                self._drop("Python is shutting down; close the file earlier")
            if self._spool.closed:
                return
            self._check_owner()
            try:
                self._store()
            except Exception as error:
                if self._is_finalizing:
                    self._drop(str(error))
                raise
            finally:
                self._drop(None)

    def discard(self) -> None:
        self._abort(sys.exc_info()[1])

    def _dealloc_warn(self, wrapper: object) -> None:
        """The finalizers of the `io` module's wrappers call this before `close`, whose exception they ignore."""
        self._is_finalizing = True

    def _close(self, error: BaseException | None) -> None:
        """`error` is the exception that ends the `with` block."""
        with self._lock.get():
            if self.closed:
                return
            super().close()
            if error is not None and not (_is_clean_exit(error) and self._owner.is_here):
                self._abort(error)
            elif self.autocommit:
                is_stored = not self._spool.closed and not sys.is_finalizing()
                self.commit()
                if is_stored and isinstance(error, GeneratorExit):
                    # A generator cannot know whether its consumer has finished or failed.
                    _output.notice(f"stored atoll://{self.path} with {self._position} bytes when its generator was closed")

    def _store(self) -> None:
        if not self._is_complete:
            raise OSError(f"cannot store {self.path}: a write to its temporary file failed; check the free space of TMPDIR")
        if self.mode == "ab":
            self._location.append(Source.of(self._spool))
        else:
            self._location.write(Source.of(self._spool), exclusive=self.mode == "xb")

    def _abort(self, error: BaseException | None) -> None:
        # An exit or a cancellation prints no traceback.
        self._drop(None if error is None or isinstance(error, Exception) else f"it was interrupted by {error!r}")

    def _drop(self, reason: str | None) -> None:
        with self._lock.get():
            super().close()
            if reason is not None and not self._spool.closed and self._owner.is_here:
                _output.notice(f"cannot store atoll://{self.path}: {reason}")
            self._spool.close()
            self._exit_notice.cancel()

    def _check_open(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")

    def _check_owner(self) -> None:
        if not self._owner.is_here:
            with os_errors(self.path):
                self._owner.check()


class CompressingWriter(io.BufferedIOBase):
    """Closes the file after its compressor, which gzip, bz2 and lzma leave to the garbage collector."""

    def __init__(self, file: Writer, compress: Callable[..., IO[bytes]]) -> None:
        self._file = file
        self._lock = _fork.lock()
        self._compressor = compress(file, mode="a" if file.mode == "ab" else "w")

    def __del__(self) -> None:
        """Unlike the inherited finalizer, this does not store an abandoned file."""

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._file._check_owner()
        with self._lock.get():
            return self._compressor.write(data)

    def close(self) -> None:
        with self._lock.get():
            if self.closed:
                return
            super().close()
            try:
                if self._file._owner.is_here:
                    self._compressor.close()
            except BaseException:
                self._file.discard()
                raise
            self._file.close()

    def _dealloc_warn(self, wrapper: object) -> None:
        self._file._dealloc_warn(wrapper)


def _is_clean_exit(error: BaseException) -> bool:
    return isinstance(error, GeneratorExit) or (isinstance(error, SystemExit) and error.code in (0, None))


def _is_with_block_unwinding() -> bool:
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
