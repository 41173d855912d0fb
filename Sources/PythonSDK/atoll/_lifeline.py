"""Ties a child process to this one."""

import contextlib
import os
import threading
from collections.abc import Iterator

_open: set["Lifeline"] = set()


class Lifeline:
    """A pipe whose reader sees end-of-file as soon as this process closes it or dies, even by SIGKILL.

    Pass `reader` to the child, then call `handed_over`.
    """

    def __init__(self) -> None:
        self.reader, self.writer = os.pipe()
        self._lock = threading.Lock()
        os.set_blocking(self.writer, False)
        _open.add(self)

    def handed_over(self) -> None:
        os.close(self.reader)

    @contextlib.contextmanager
    def handing_over(self) -> Iterator[None]:
        """Start the child in this block. If that fails, both ends are closed."""
        try:
            yield
        except BaseException:
            self.cut()
            raise
        finally:
            self.handed_over()

    def send(self, message: bytes) -> None:
        """Best effort: the message is dropped if the child has gone or does not read."""
        with self._lock:
            try:
                if self in _open:
                    os.write(self.writer, message)
            except (BrokenPipeError, BlockingIOError):
                pass

    def cut(self) -> None:
        with self._lock:
            if self in _open:
                _open.discard(self)
                os.close(self.writer)


def _after_fork() -> None:
    # A forked copy of this process would keep the pipes open after this one has died.
    while _open:
        lifeline = _open.pop()
        lifeline._lock = threading.Lock()
        os.close(lifeline.writer)


os.register_at_fork(after_in_child=_after_fork)
