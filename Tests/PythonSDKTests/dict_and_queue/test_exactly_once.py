"""Dict and Queue with several processes, lost replies and failovers."""

import asyncio
import contextlib
import itertools
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from atoll._collections.store import Store
from atoll.dict import Dict
from atoll.queue import Queue
from clusters import REGIONS, running_cluster, wait_for
from http_api import Proxy, apis
from tiers import count

LARGE = "x" * 10_000


@pytest.fixture
def racing(monkeypatch):
    """Threads compete as separate processes do."""
    monkeypatch.setattr("atoll._collections.store._turn", lambda shard: contextlib.nullcontext())


@pytest.fixture
def losing(cluster, racing):
    """Returns a handle that loses the reply to its next change. `then` runs before the handle notices."""
    with Proxy([node["endpoints"]["http"] for node in cluster.nodes]) as proxy:

        def losing(handle, then=lambda: None):
            assert proxy.loss is None
            proxy.lose_response("atoll-collection", then)
            return type(handle).from_id(handle.object_id, atoll.Client(proxy.address, cluster.token))

        yield losing
        assert proxy.loss is None


def test_lost_replies_of_a_dict(losing):
    with Dict.ephemeral() as shared:
        assert losing(shared).put("a", LARGE, skip_if_exists=True)
        assert losing(shared, lambda: shared.put("a", 2)).pop("a") == LARGE
        assert shared.pop("a") == 2
        assert losing(shared, lambda: shared.pop("a")).put("a", 3, skip_if_exists=True)
        assert "a" not in shared
        losing(shared, lambda: shared.put("a", 5)).put("a", 4)
        assert shared["a"] == 5


def test_lost_replies_of_a_queue(losing):
    with Queue.ephemeral() as queue:
        others = []
        losing(queue, lambda: others.append(queue.get())).put_many([1, LARGE, 3, 4])
        assert losing(queue, lambda: others.append(queue.get())).get() == LARGE
        assert (others, queue.get_many(9)) == ([1, 3], [4])


def test_a_lost_refusal_is_not_a_success(losing, monkeypatch):
    swap, others = Store._swap, []

    def overtaken(*arguments):
        monkeypatch.setattr(Store, "_swap", swap)
        others.append(queue.get())
        return swap(*arguments)

    with Queue.ephemeral() as queue:
        queue.put_many([1, 2, 3])
        monkeypatch.setattr(Store, "_swap", overtaken)
        assert (losing(queue).get(), others, queue.len()) == (2, [1], 1)


@pytest.fixture
def interrupted(monkeypatch):
    """Calls a method, and interrupts its caller just after its change has been made. `then` runs before that change returns."""
    swap = Store._swap

    def interrupted(way, method, *arguments, then=lambda: None):
        def swap_and_interrupt(*swapped):
            monkeypatch.setattr(Store, "_swap", swap)
            result = swap(*swapped)
            then()
            interrupt()
            return result

        async def cancelled():
            nonlocal interrupt
            loop, task = asyncio.get_running_loop(), asyncio.current_task()

            def interrupt():
                loop.call_soon_threadsafe(task.cancel)

            await method.aio(*arguments)

        def interrupt():
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        monkeypatch.setattr(Store, "_swap", swap_and_interrupt)
        with pytest.raises(KeyboardInterrupt if way == "signal" else asyncio.CancelledError):
            method(*arguments) if way == "signal" else asyncio.run(cancelled())

    former = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    yield interrupted
    signal.signal(signal.SIGUSR1, former)


@pytest.mark.parametrize("way", ["signal", "task"])
def test_an_interrupted_get_or_pop_loses_nothing(cluster, racing, interrupted, way):
    with Queue.ephemeral() as queue, Dict.ephemeral() as shared:
        queue.put_many([LARGE, 2, 3])
        for method, *arguments in [(queue.get,), (queue.get_many, 2)]:
            interrupted(way, method, *arguments)
            wait_for(lambda: list(queue.iterate()) == [LARGE, 2, 3])
        shared["a"] = LARGE
        interrupted(way, shared.pop, "a")
        wait_for(lambda: shared.get("a") == LARGE)
        interrupted(way, shared.pop, "a", then=lambda: shared.put("a", "newer"))
        assert shared["a"] == "newer"


def test_a_forgotten_outcome_is_reported(losing, monkeypatch):
    monkeypatch.setattr("atoll._collections.shard.WRITERS_MAX", 1)
    with Queue.ephemeral() as queue:
        with pytest.raises(atoll.exception.TimeoutError, match="outcome is unknown"):
            losing(queue, lambda: queue.put(2)).put(LARGE)
        assert queue.get_many(9) == [LARGE, 2]


@pytest.mark.long
def test_functions_in_every_region_compete(cluster):
    app, rounds = atoll.App(), count(quick=6, long=100)
    with Dict.ephemeral() as shared, Queue.ephemeral() as queue:

        @app.function()
        def compete(queue):
            queue.put(None, partition="ready")
            assert len(list(itertools.islice(queue.iterate(partition="ready", item_poll_timeout=60), 3))) == 3
            won = [n for n in range(rounds) if shared.put(("new", n), LARGE, skip_if_exists=True)]
            popped = [n for n in range(rounds) if shared.pop(n, None)]
            return won, popped, [n for n, _ in iter(lambda: queue.get(block=False), None)]

        shared.update(dict.fromkeys(range(rounds), LARGE))
        queue.put_many([(n, LARGE * (n % 2)) for n in range(rounds)])
        with app.run():
            calls = [compete.with_options(region=region).spawn(queue) for region in REGIONS]
            for shares in zip(*(call.get() for call in calls), strict=True):
                assert sorted(itertools.chain(*shares)) == list(range(rounds))
                assert all(share == sorted(share) for share in shares)


def test_readers_never_miss_a_key_that_is_being_replaced(cluster):
    with Dict.ephemeral() as shared, ThreadPoolExecutor() as pool:
        shared["a"] = (0, b"")
        writer, last = pool.submit(lambda: [shared.put("a", (n, os.urandom(n % 3 * 3000))) for n in range(count(quick=10, long=500))]), 0
        while not writer.done():
            assert last <= (last := shared["a"][0])
            assert [key for key, _ in shared.items()] == ["a"]
        assert all(writer.result())


@pytest.mark.parametrize("fault", ["kill", pytest.param("pause", marks=pytest.mark.long)])
def test_items_are_delivered_once_across_a_failover(tmp_path, racing, fault):
    rounds = count(quick=6, long=60)
    with running_cluster(tmp_path / "cluster", regions=REGIONS[:1], nodes_per_region=3) as cluster, ThreadPoolExecutor(3) as pool:
        queue = Queue.from_name("jobs", create_if_missing=True, client=cluster.client()).hydrate()
        queue.put(None, partition="elected")
        with apis(cluster) as nodes:
            leader = wait_for(lambda: nodes[1]("GET", "/usage").json()["filesystems"][0]["leader"])
        victim = next(node for node in cluster.nodes if leader in (node["id"], node["name"]))

        def work(node):
            own, received = Queue.from_name("jobs", client=atoll.Client(node["endpoints"]["http"], cluster.token)), []
            own.hydrate()
            connected.wait(60)
            for n in range(rounds):
                own.put((node["id"], n, LARGE * (n % 2)))
                if n == 1 and node["id"] == victim["id"]:
                    cluster.cli("fault", fault, victim["name"])
                received.append(own.get(block=False)[:2])
            return received

        connected = threading.Barrier(3)
        try:
            shares = list(pool.map(work, cluster.nodes))
        finally:
            cluster.cli("fault", "resume", victim["name"], check=False)
        assert sorted(itertools.chain(*shares)) == [(id, n) for id in sorted(nodes) for n in range(rounds)]
        assert all(sorted(share, key=lambda item: item[0]) == sorted(share) for share in shares)
        assert queue.len() == 0
