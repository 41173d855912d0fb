"""The items of a remote generator. They travel on a socket of their own, whose buffer bounds how far the generator runs ahead."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterable, Callable, Generator, Iterable
from concurrent.futures import Future, wait
from typing import Any

from .. import _threads
from ..exception import InvalidError
from .pickling import dumps
from .protocol import Outcome

_LENGTH_BYTES = 8
_POLL_S = 0.2
# For a generator that has lost its consumer to reach its next `yield`, and unwind.
_CLOSE_TIMEOUT_S = 5


def end_with(call: Future[Outcome], sink: socket.socket) -> None:
    """The consumer sees the end when the call is over, even if a child of the worker still has the socket."""

    def end(done: object) -> None:
        with sink, contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    call.add_done_callback(end)


def receive(submit: Callable[[socket.socket], Future[Outcome]]) -> Generator[Any, None, None]:
    """`submit` starts the call, and passes its socket to `end_with` or closes it."""
    source, sink = socket.socketpair()
    with source:
        try:
            call = submit(sink)
        except BaseException:
            sink.close()
            raise
        try:
            source.settimeout(_POLL_S)
            while (length := _read(source, _LENGTH_BYTES)) and (item := _read(source, int.from_bytes(length, "big"))):
                yield Outcome(item).unwrap()
            while not wait([call], _POLL_S).done:
                _threads.checkpoint()
            call.result().unwrap()
        except GeneratorExit:
            source.shutdown(socket.SHUT_RDWR)
            if wait([call], _CLOSE_TIMEOUT_S).done:
                call.result().report("a generator that was closed")
            raise
        finally:
            call.cancel()


def _read(source: socket.socket, count: int) -> bytes | None:
    """None if the stream ends first. The call's outcome then says why."""
    data = bytearray()
    while len(data) < count:
        _threads.checkpoint()
        with contextlib.suppress(TimeoutError):
            if not (piece := source.recv(min(count - len(data), 1 << 20))):
                return None
            data += piece
    return bytes(data)


def send(items: object, descriptor: int) -> Any:
    """In a worker. Returns a coroutine if the items are asynchronous. The generator is closed if its consumer has gone."""
    if isinstance(items, AsyncIterable):
        return _send_on_loop(items, descriptor)
    if not isinstance(items, Iterable):
        raise InvalidError(f"a generator function returned {type(items).__name__}; yield the items, or remove is_generator=True")
    with socket.fromfd(descriptor, socket.AF_UNIX, socket.SOCK_STREAM) as sink:
        sink.setblocking(True)
        try:
            for frame in map(_frame, items):
                try:
                    sink.sendall(frame, socket.MSG_NOSIGNAL)
                except ConnectionError:
                    break
        finally:
            getattr(items, "close", lambda: None)()
    return None


async def _send_on_loop(items: AsyncIterable[object], descriptor: int) -> None:
    with socket.fromfd(descriptor, socket.AF_UNIX, socket.SOCK_STREAM) as sink:
        sink.setblocking(False)
        try:
            async for item in items:
                frame = _frame(item)
                try:
                    await asyncio.get_running_loop().sock_sendall(sink, frame)
                except ConnectionError:
                    break
                # Sending does not suspend while the socket is ready.
                await asyncio.sleep(0)
        finally:
            if hasattr(items, "aclose"):
                await items.aclose()


def _frame(item: object) -> bytes:
    content = dumps(item, "an item of the generator")
    return len(content).to_bytes(_LENGTH_BYTES, "big") + content
