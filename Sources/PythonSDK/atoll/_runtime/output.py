"""Copies a worker's output to this process's streams."""

import codecs
import contextlib
import os
import sys
from typing import IO

from .. import _caveats
from ..exception import ConflictWarning

# More than a pipe holds.
_READ_BYTES = 1 << 20


class OutputPipe:
    """`stream` is "stdout" or "stderr". It is looked up for each write, so redirection and notebooks work."""

    def __init__(self, pipe: IO[bytes], stream: str) -> None:
        self.pipe = pipe
        self._stream = stream
        self._decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
        os.set_blocking(pipe.fileno(), False)

    def read(self) -> str | None:
        """Whatever is in the pipe now; None at its end. The conflict notices of the worker's mounts become warnings instead."""
        try:
            data = os.read(self.pipe.fileno(), _READ_BYTES)
        except BlockingIOError:
            return ""
        if not data:
            return None
        text = self._decoder.decode(data)
        return _warn_of_conflicts(text) if self._stream == "stderr" else text

    def write(self, text: str) -> None:
        stream = getattr(sys, self._stream)
        if text and stream is not None:
            with contextlib.suppress(OSError, ValueError):
                encoding = getattr(stream, "encoding", None) or "utf-8"
                stream.write(text.encode(encoding, "replace").decode(encoding))
                stream.flush()


def _warn_of_conflicts(output: str) -> str:
    notices, rest = _caveats.split_notices(output)
    try:
        _caveats.warn_notices(notices)
    except ConflictWarning as error:
        # A filter has made it an error, but this thread has no caller to raise it to.
        return f"{rest}ConflictWarning: {error}\n"
    return rest
