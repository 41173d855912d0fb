"""Limits how many asynchronous iterators are in progress, and so their memory."""

import asyncio
import contextlib
import weakref
from collections.abc import AsyncIterator

from . import _threads


class _Steps:
    """The steps of one event loop's iterators whose results have not been consumed yet."""

    def __init__(self) -> None:
        self.count = 0
        self.queue = asyncio.Lock()
        self.finished = asyncio.Event()


_by_loop = weakref.WeakValueDictionary[asyncio.AbstractEventLoop, _Steps]()


@contextlib.asynccontextmanager
async def step(*, is_first: bool) -> AsyncIterator[None]:
    """An iterator starts only when those in progress leave a thread free. A suspended one holds nothing, so it blocks no other."""
    steps = _by_loop.setdefault(asyncio.get_running_loop(), _Steps())
    if is_first:
        async with steps.queue:
            while steps.count >= _threads.LIMIT:
                steps.finished.clear()
                await steps.finished.wait()
    steps.count += 1
    try:
        yield
    finally:
        steps.count -= 1
        steps.finished.set()
