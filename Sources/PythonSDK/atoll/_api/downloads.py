"""Downloads that their consumers may suspend for any time, and in any number."""

from collections.abc import Generator

from .. import _fork
from . import errors
from .files import Files, ReadState

# Well below a node's default of 1,024 concurrent requests, and the usual limit of 1,024 file descriptors.
_STREAMING_MAX = 256
_RANGE_BYTES = 128 << 10

_streaming = _fork.PerProcess[set[object]](set)


def blocks(files: Files, path: str) -> Generator[bytes, None, None]:
    """Only `_STREAMING_MAX` downloads keep a response open between blocks. The others fetch each block with a request of its own.

    Waiting for a turn instead would deadlock a consumer that reads many files in step.
    """
    state, position, ticket, streaming = ReadState(), 0, object(), _streaming.get()
    while state.size is None or position < state.size:
        try:
            streaming.add(ticket)
            if len(streaming) <= _STREAMING_MAX:
                yield from files.read(path, position, None, state)
                return
        finally:
            streaming.discard(ticket)
        try:
            block = b"".join(files.read(path, position, position + _RANGE_BYTES, state))
        except errors.RangeError:
            # Only an empty file has no first byte.
            if position == 0:
                return
            raise
        position += len(block)
        yield block
