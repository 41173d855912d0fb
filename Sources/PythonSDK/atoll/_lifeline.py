"""Ties a child process to this one."""

import os
import threading

_open: set["Lifeline"] = set()


class Lifeline:
    """A pipe whose reader sees end-of-file as soon as this process closes it or dies, even by SIGKILL.

    Pass `reader` to the child, then call `handed_over`.
    """

    def __init__(self) -> None:
        self.reader, self._writer = os.pipe()
        self._lock = threading.Lock()
        os.set_blocking(self._writer, False)
        _open.add(self)

    def handed_over(self) -> None:
        os.close(self.reader)

    def send(self, message: bytes) -> None:
        """Best effort: the message is dropped if the child has gone or does not read."""
        with self._lock:
            try:
                if self in _open:
                    os.write(self._writer, message)
            except (BrokenPipeError, BlockingIOError):
                pass

    def cut(self) -> None:
        with self._lock:
            if self in _open:
                _open.discard(self)
                os.close(self._writer)


def _after_fork() -> None:
    # A forked copy of this process would keep the pipes open after this one has died.
    while _open:
        lifeline = _open.pop()
        lifeline._lock = threading.Lock()
        os.close(lifeline._writer)


os.register_at_fork(after_in_child=_after_fork)
