"""Runs many calls with a bounded number in flight."""

import asyncio
import collections
import queue
from collections.abc import AsyncIterable, AsyncIterator, Callable, Generator, Iterable, Iterator
from concurrent.futures import Future, wait
from typing import Any

from .. import _fork, _threads
from ..exception import InvalidError
from .protocol import Outcome

# More than the largest pool, so that every worker has a call.
_IN_FLIGHT = 512


def results(
    submit: Callable[[Iterable[Any]], Future[Outcome]], inputs: Iterable[Iterable[Any]], *, in_order: bool, return_exceptions: bool
) -> Generator[Any, None, None]:
    """If the consumer stops early or a call raises, the remaining calls are cancelled."""
    pending: collections.deque[Future[Outcome]] = collections.deque()
    finished: queue.SimpleQueue[Future[Outcome]] = queue.SimpleQueue()
    ready: set[Future[Outcome]] = set()
    process = _fork.process()

    def has_result() -> bool:
        while not finished.empty():
            ready.add(finished.get())
        return bool(ready) and (not in_order or pending[0] in ready)

    def take() -> Any:
        while not has_result():
            _threads.checkpoint()
            try:
                ready.add(finished.get(timeout=0.2))
            except queue.Empty:
                continue
        future = next(each for each in pending if each in ready)
        pending.remove(future)
        ready.remove(future)
        try:
            return future.result().unwrap()
        except Exception as error:
            if return_exceptions:
                return error
            raise

    try:
        for arguments in inputs:
            pending.append(submit(arguments))
            pending[-1].add_done_callback(finished.put)
            while len(pending) >= _IN_FLIGHT or has_result():
                yield take()
        while pending:
            yield take()
    finally:
        # A forked child that finalizes its copy of this generator must leave the calls alone.
        if process == _fork.process():
            # The last first, so that no worker moves on to a call that is about to be cancelled.
            for future in reversed(pending):
                future.cancel()


def blocking_iterable(items: Iterable[Any] | AsyncIterable[Any]) -> Iterable[Any]:
    """An asynchronous iterable is advanced on the caller's event loop, for a consumer on another thread."""
    if isinstance(items, Iterable) or not isinstance(items, AsyncIterable):
        return items
    return _from_loop(aiter(items), _running_loop())


def _from_loop(items: AsyncIterator[Any], loop: asyncio.AbstractEventLoop | None) -> Iterator[Any]:
    if loop is None or loop is _running_loop():
        raise InvalidError("an asynchronous input needs `async for result in function.map.aio(...)`")
    end = object()

    async def advance() -> Any:
        return await anext(items, end)

    while True:
        future = asyncio.run_coroutine_threadsafe(advance(), loop)
        try:
            while not wait([future], 0.2).done:
                _threads.checkpoint()
        finally:
            future.cancel()
        if (item := future.result()) is end:
            return
        yield item


def _running_loop() -> asyncio.AbstractEventLoop | None:
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None
