"""A FIFO queue that processes share through a network file system."""

import functools
import math
import time
from collections.abc import Generator, Iterator
from queue import Empty, Full
from typing import Any, ClassVar

from . import _names, _threads
from ._aio import Context, Immediate, Stream, blocking, blocking_on_user, immediate
from ._collections.handle import Collection, Manager
from ._collections.keys import digest
from ._collections.shard import Row, Shard
from ._collections.store import parallel, shard_of
from ._collections.undo import on_cancel, undoable_on_user
from .client import Client
from .exception import InvalidError

_ITEMS_MAX = 5_000
_ITEM_BYTES_MAX = 1 << 20
_DAY_S = 24 * 3600
_POLL_INTERVAL_MAX_S = 0.25
_ITERATION_BATCH = 32


class Queue(Collection):
    """Durable queues of pickled values, one for each partition. Each item is added once and returned to one consumer."""

    _prefix = "atoll-queue"
    objects: ClassVar["Manager[Queue]"]

    @staticmethod
    def from_id(queue_id: str, client: Client | None = None) -> "Queue":
        return Queue._from_id(queue_id, client)

    @Immediate
    @staticmethod
    def ephemeral(client: Client | None = None, environment_name: str | None = None) -> "Context[Queue]":
        """An empty Queue that is deleted when the `with` block or the process ends."""
        return Context(Queue._ephemeral(client, environment_name))

    @staticmethod
    def validate_partition_key(partition: str | None) -> bytes:
        key = partition.encode(errors="surrogatepass") if isinstance(partition, str) else b""
        if partition is not None and not 1 <= len(key) <= 64:
            raise InvalidError(f"invalid partition {partition!r:.100}: expected a string of 1 to 64 bytes")
        return key

    @blocking
    def hydrate(self, client: Client | None = None) -> "Queue":
        """Find or create the Queue now."""
        self._store(client)
        return self

    @blocking_on_user
    def put(
        self, v: Any, block: bool = True, timeout: float | None = None, *, partition: str | None = None, partition_ttl: int = _DAY_S
    ) -> None:
        """As `put_many`, for one item."""
        self.put_many([v], block, timeout, partition=partition, partition_ttl=partition_ttl)

    @blocking_on_user
    def put_many(
        self, vs: list[Any], block: bool = True, timeout: float | None = None, *, partition: str | None = None, partition_ttl: int = _DAY_S
    ) -> None:
        """Append all items or none. Raises `queue.Full` if they do not fit within `timeout` seconds, or at once without `block`.

        The partition's items expire `partition_ttl` seconds after its last put.
        """
        name, deadline = _row_name(partition), _deadline(timeout if block else 0)
        _names.check_number(partition_ttl, "partition_ttl", 1)
        contents = [self._dumps(value, "an item", _ITEM_BYTES_MAX) for value in vs]
        if len(contents) > _ITEMS_MAX:
            raise InvalidError(f"cannot put {len(contents):,} items at once: a partition holds {_ITEMS_MAX:,}; split the list")

        def append(shard: Shard) -> bool:
            rows = _expire(shard).setdefault(name, [])
            if len(rows) + len(references) > _ITEMS_MAX:
                return False
            # Positions never repeat, even after the partition has been empty.
            first, expires_at = shard.revision * _ITEMS_MAX, math.ceil(time.time()) + partition_ttl
            rows += [Row(each, position=position, expires_at=expires_at) for position, each in enumerate(references, first)]
            return True

        with self._store() as store:
            references = parallel(store.save, contents)
            if not any(store.change(shard_of(name), append) for _ in _polls(deadline)):
                raise Full(f"cannot add to {self!r}: a partition holds at most {_ITEMS_MAX:,} items")

    @undoable_on_user
    def get(self, block: bool = True, timeout: float | None = None, *, partition: str | None = None) -> Any:
        """As `get_many`, for one item. Without `block`, an empty partition returns None."""
        return next(iter(self.get_many(1, block, timeout, partition=partition)), None)

    @undoable_on_user
    def get_many(self, n_values: int, block: bool = True, timeout: float | None = None, *, partition: str | None = None) -> list[Any]:
        """Remove and return up to `n_values` of the oldest items. If one cannot be unpickled here, none is removed.

        With `block`, wait for the first item, and raise `queue.Empty` after `timeout` seconds.
        """
        _names.check_number(n_values, "n_values", 1)
        name, deadline, store = _row_name(partition), _deadline(timeout if block else 0), self._store()

        def take(shard: Shard) -> tuple[list[Row], list[bytes], list[Any]]:
            rows = _expire(shard).get(name, [])
            taken = [row._replace(expires_at=rows[-1].expires_at) for row in rows[:n_values]]
            del rows[:n_values]
            contents = parallel(store.load, [row.value for row in taken])
            return taken, contents, [self._loads(content) for content in contents]

        for _ in _polls(deadline):
            rows, contents, values = store.change(shard_of(name), take)
            if values:
                on_cancel(functools.partial(self._restore, name, rows, contents))
                return values
        if block:
            raise Empty(f"{self!r} had no item within {timeout} s")
        return []

    @blocking
    def len(self, *, partition: str | None = None, total: bool = False) -> int:
        """The number of items in one partition, or with `total` in all."""
        if total and partition is not None:
            raise InvalidError("partition cannot be combined with total=True; pass one of them")
        name, store = _row_name(partition), self._store()
        if total:
            return sum(parallel(lambda shard: sum(map(len, _expire(store.read(shard)).values())), store.shard_names()))
        return len(_expire(store.read(shard_of(name))).get(name, []))

    @blocking
    def clear(self, *, partition: str | None = None, all: bool = False) -> None:
        if all and partition is not None:
            raise InvalidError("partition cannot be combined with all=True; pass one of them")
        name = _row_name(partition)
        if all:
            self._clear()
        else:
            self._store().change(shard_of(name), lambda shard: shard.rows.pop(name, None))

    @immediate
    def iterate(self, *, partition: str | None = None, item_poll_timeout: float = 0.0) -> Stream[Any]:
        """The items in order, without removing them. It ends when no further item arrives for `item_poll_timeout` seconds."""
        return Stream(self._iterate(_row_name(partition), item_poll_timeout), waits_for_user=True)

    def _iterate(self, name: str, timeout: float) -> Generator[Any, None, None]:
        store, position = self._store(), 0

        def following(shard: Shard) -> list[tuple[int, bytes]]:
            rows = [row for row in _expire(shard).get(name, []) if row.position > position]
            return parallel(lambda row: (row.position, store.load(row.value)), rows[:_ITERATION_BATCH])

        while batch := next(filter(None, (store.view(shard_of(name), following) for _ in _polls(_deadline(timeout)))), None):
            position = batch[-1][0]
            yield from (self._loads(content) for _, content in batch)

    def _restore(self, name: str, rows: list[Row], contents: list[bytes]) -> None:
        """Put items back at their positions, even if the partition has filled up."""

        def merge(shard: Shard) -> None:
            shard.rows[name] = sorted(restored + shard.rows.get(name, []), key=lambda row: row.position)

        with self._store() as store:
            # One at a time, because no thread can start if the interpreter is exiting.
            restored = [row._replace(value=store.save(content)) for row, content in zip(rows, contents, strict=True)]
            store.change(shard_of(name), merge)


Queue.objects = Manager(Queue)


def _row_name(partition: str | None) -> str:
    return digest(Queue.validate_partition_key(partition))


def _expire(shard: Shard) -> dict[str, list[Row]]:
    """Drops the expired partitions and returns the others. The newest item has a partition's expiry time."""
    now = time.time()
    shard.rows = {name: rows for name, rows in shard.rows.items() if rows[-1].expires_at > now}
    return shard.rows


def _deadline(timeout: float | None) -> float:
    if timeout is not None and not (isinstance(timeout, (int, float)) and timeout >= 0):
        raise InvalidError(f"invalid timeout {timeout!r:.100}: expected 0 or more seconds")
    return math.inf if timeout is None else time.monotonic() + timeout


def _polls(deadline: float) -> Iterator[None]:
    """Yields at once, and then at growing intervals until the deadline."""
    pause = 0.01
    yield
    while (remaining := deadline - time.monotonic()) > 0:
        _threads.sleep(min(pause, remaining))
        pause = min(2 * pause, _POLL_INTERVAL_MAX_S)
        yield
