"""The stream of a volume's new versions."""

import asyncio
import collections
import contextlib
import threading
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError

from typing_extensions import Self

from . import _fork, _threads
from ._api import decode
from ._api.files import Files
from ._api.transport import JSON, Request
from .records import Version

# How long a node holds a query. It also bounds how long a hung node goes unnoticed, and how long an abandoned query lasts.
_WAIT_S = 10


class Watch:
    """An endless iterator of versions, for both `for` and `async for`. It belongs to the process that created it.

    A wait that is cancelled, interrupted or fails loses no version, and iteration may continue afterwards.
    """

    def __init__(self, connect: Callable[[], Files], tag: str | None, after: int | None) -> None:
        self._owner = _fork.Owner("a watch", "call watch(after=cursor) in the process that reads it")
        self._connect = connect
        self._tag = tag
        self._cursor = after
        self._lock = _fork.lock()
        self._closed = threading.Event()
        self._received: collections.deque[tuple[Version, int]] = collections.deque()
        self._query: Future[JSON] | None = None

    @property
    def cursor(self) -> int | None:
        """Pass this as `after`, with the same tag, to resume behind the last version that was returned."""
        return self._cursor

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Version:
        while isinstance(step := self._advance(), Future):
            step.exception()
        if step is None:
            raise StopIteration
        return step

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Version:
        while isinstance(step := self._advance(), Future):
            # The next step raises the query's error.
            with contextlib.suppress(Exception):
                await asyncio.wrap_future(step)
        if step is None:
            raise StopAsyncIteration
        return step

    def close(self) -> None:
        """End the iteration at once, even if another thread or task is waiting."""
        if not self._owner.is_here:
            return
        with self._lock.get(), contextlib.suppress(InvalidStateError):
            self._closed.set()
            if self._query is not None:
                self._query.set_result({"versions": []})

    async def aclose(self) -> None:
        self.close()

    def _advance(self) -> Version | Future[JSON] | None:
        """The next version, or else the query to wait for. None once closed."""
        self._owner.check()
        with self._lock.get():
            if self._closed.is_set():
                return None
            if self._query is not None and self._query.done():
                query, self._query = self._query, None
                page = query.result()
                self._received += [(decode.version(row), page["cursor"] if self._tag else row["version"]) for row in page["versions"]]
            if self._received:
                version, self._cursor = self._received.popleft()
                return version
            self._query = self._query or _threads.detached(self._fetch, self._closed)
            return self._query

    def _fetch(self) -> JSON:
        files = self._connect()
        query: JSON = {"after": self._cursor, "tag": self._tag, "wait_ms": int(_WAIT_S * 1000)}
        url, subject = f"/filesystems/{files.record.id}/watch", f"watch {files.record.label}"
        return files.transport.call(Request("GET", url, subject, query=query, timeout=_WAIT_S + 2))
