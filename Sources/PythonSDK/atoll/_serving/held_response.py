"""The response of a single-use worker. It is complete only once that worker has stopped, and so has committed its volumes."""

import contextlib
import re
import select
import socket
import struct
import tempfile
import threading
from collections.abc import Iterator
from typing import IO

_PIECE_BYTES = 1 << 16
_LAST_CHUNK = b"0\r\n\r\n"


class HeldResponse:
    """Stands between a client and the worker. A streamed response passes except for its end, and any other waits as a whole."""

    def __init__(self, client: socket.socket, worker: socket.socket, held: IO[bytes]) -> None:
        self._client = client
        self._worker = worker
        self._held = held
        self.has_begun = False

    def receive(self) -> bool:
        """Returns when the worker has written its response, or has ended. False if either side has broken its connection."""
        try:
            self._receive()
        except OSError:
            # Otherwise the worker would wait to write the rest.
            self._worker.shutdown(socket.SHUT_RDWR)
            return False
        return True

    def _receive(self) -> None:
        with self._worker.makefile("rb") as response:
            while (head := _read_head(response)).startswith(b"HTTP/1.1 100 "):
                self._client.sendall(head)
            is_upgrade = head.startswith(b"HTTP/1.1 101 ")
            self.has_begun = is_upgrade or re.search(rb"(?im)^transfer-encoding: *chunked", head) is not None
            piece, tail = head, b""
            while piece:
                if not self.has_begun:
                    self._held.write(piece)
                else:
                    # Data can look like the last chunk. It is sent when more follows.
                    is_body, piece = piece is not head and not is_upgrade, tail + piece
                    tail = _LAST_CHUNK if is_body and piece.endswith(_LAST_CHUNK) else b""
                    self._client.sendall(piece.removesuffix(tail))
                piece = response.read1(_PIECE_BYTES)
            self._held.write(tail)

    def release(self) -> None:
        self.has_begun = self.has_begun or self._held.tell() > 0
        self._held.seek(0)
        while piece := self._held.read(_PIECE_BYTES):
            self._client.sendall(piece)

    def abort(self) -> None:
        """Closing the client then resets its connection, so it cannot take a part for the whole."""
        self._client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


@contextlib.contextmanager
def holding(client: socket.socket) -> Iterator[tuple[HeldResponse, socket.socket]]:
    """Yields the response, and the socket that the worker gets instead of the client's."""
    ours, theirs = socket.socketpair()
    is_over = threading.Event()

    def upload() -> None:
        with contextlib.suppress(OSError):
            while not is_over.is_set():
                if poller.poll(100):
                    if not (piece := client.recv(_PIECE_BYTES)):
                        break
                    ours.sendall(piece, socket.MSG_NOSIGNAL)
        with contextlib.suppress(OSError):
            ours.shutdown(socket.SHUT_WR)

    poller = select.poll()
    poller.register(client, select.POLLIN)
    ours.setblocking(True)
    thread = threading.Thread(target=upload, name="atoll-upload", daemon=True)
    with ours, theirs, tempfile.TemporaryFile() as held:
        thread.start()
        try:
            yield HeldResponse(client, ours, held), theirs
        finally:
            is_over.set()
            ours.shutdown(socket.SHUT_RDWR)
            thread.join()


def _read_head(response: IO[bytes]) -> bytes:
    head = b""
    while not head.endswith(b"\r\n\r\n") and (line := response.readline()):
        head += line
    return head
