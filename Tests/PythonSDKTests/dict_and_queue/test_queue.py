"""Queue in one process."""

import asyncio
import threading
import time
from queue import Empty, Full
from types import SimpleNamespace

import pytest

import atoll
from atoll._collections.store import Store
from atoll.exception import InvalidError
from atoll.queue import Queue
from clusters import wait_for

pytestmark = pytest.mark.one_node
LARGE = "x" * 10_000


@pytest.fixture
def queue(cluster):
    """Also checks that the test leaves no unused file."""
    with Queue.ephemeral() as handle:
        yield handle
        handle.clear(all=True)
        assert atoll.NetworkFileSystem.from_id(handle.object_id).listdir("/*/values/*") == []


def test_order_and_partitions(queue):
    queue.put_many([None, LARGE, 3, 3])
    queue.put(LARGE, partition="a/b")
    queue.put(5, partition="c")
    assert (queue.len(), queue.len(partition="c"), queue.len(total=True)) == (4, 1, 6)
    queue.clear(partition="c")
    assert (queue.get(), queue.get_many(2), queue.get_many(9)) == (None, [LARGE, 3], [3])
    assert (queue.get(block=False), queue.get_many(2, block=False), queue.len(total=True)) == (None, [], 1)
    with pytest.raises(Empty):
        queue.get(timeout=0.02)


def test_iteration_removes_nothing_and_follows_new_items(queue):
    queue.put_many(list(range(40)))
    items = queue.iterate(item_poll_timeout=0.02)
    assert [next(items) for _ in range(40)] == queue.get_many(40) == list(range(40))
    queue.put(LARGE)
    assert list(items) == [LARGE]


def test_a_full_partition_takes_all_items_or_none(queue):
    queue.put_many([0] * 4_999)
    for options in ({"block": False}, {"timeout": 0.02}):
        with pytest.raises(Full):
            queue.put_many([LARGE, 2], **options)

    async def main():
        await asyncio.gather(queue.put_many.aio([LARGE, 2]), queue.get.aio())

    asyncio.run(main())
    assert queue.get_many(6_000) == [0] * 4_998 + [LARGE, 2]


def test_a_partition_expires_after_its_last_put(queue, monkeypatch):
    now = 0
    monkeypatch.setattr("atoll.queue.time", SimpleNamespace(time=lambda: now, monotonic=time.monotonic))
    queue.put(LARGE, partition_ttl=10)
    now = 9
    queue.put(2, partition_ttl=10)
    now = 18
    assert queue.len() == 2
    now = 19
    assert queue.len(total=True) == 0
    queue.put(3)
    assert queue.get_many(9) == [3]


def test_an_item_that_cannot_be_unpickled_stays(queue):
    class Unreadable:
        def __reduce__(self):
            return int, ("not a number",)

    queue.put_many([1, Unreadable()])
    with pytest.raises(ValueError, match="not a number"):
        queue.get_many(2)
    assert queue.len() == 2


def test_a_cancelled_get_puts_its_item_back(queue, monkeypatch):
    queue.put_many([LARGE, 2])
    taken, cancelled, swap = threading.Event(), threading.Event(), Store._swap

    def delayed(*arguments):
        result = swap(*arguments)
        taken.set()
        assert cancelled.wait(60)
        return result

    async def main():
        task = asyncio.create_task(queue.get.aio())
        assert await asyncio.to_thread(taken.wait, 60)
        task.cancel()
        await asyncio.wait([task])
        cancelled.set()

    monkeypatch.setattr(Store, "_swap", delayed)
    asyncio.run(main())
    wait_for(lambda: queue.len() == 2)
    assert queue.get_many(2) == [LARGE, 2]


def test_invalid_arguments(queue):
    for call in (
        lambda: queue.put(1, partition=""),
        lambda: queue.put(1, partition="é" * 33),
        lambda: queue.put(1, partition_ttl=0),
        lambda: queue.put_many([1, bytes(1 << 20)]),
        lambda: queue.put_many([1, threading.Lock()]),
        lambda: queue.put_many([1] * 5_001),
        lambda: queue.get(timeout=float("nan")),
        lambda: queue.get_many(0),
        lambda: queue.len(partition="a", total=True),
        lambda: queue.clear(partition="a", all=True),
    ):
        with pytest.raises(InvalidError):
            call()
    assert queue.len(total=True) == 0
