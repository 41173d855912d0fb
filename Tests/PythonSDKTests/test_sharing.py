"""Objects that are shared with forked children, threads and pickled copies work there or raise, and the original is unharmed."""

import asyncio
import contextlib
import io
import multiprocessing
import pickle
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from atoll import _discovery
from atoll.exception import InvalidError
from atoll.fsspec import AtollFileSystem
from storage import contents, put, read
from tiers import count

pytest_plugins = ["storage"]

pytestmark = pytest.mark.one_node

CONTENT = b"".join(b"%0999d\n" % number for number in range(300))


@pytest.fixture
def fs(cluster):
    return AtollFileSystem()


@pytest.fixture(scope="module")
def data(cluster):
    with atoll.Volume.ephemeral() as volume:
        put(volume, {"file": CONTENT})
        yield volume


def in_children(*actions):
    children = [multiprocessing.get_context("fork").Process(target=action) for action in actions]
    for child in children:
        child.start()
    for child in children:
        child.join(30)
        child.kill()
    assert [child.exitcode for child in children] == [0] * len(children)


def refused(action, error=InvalidError):
    def check():
        with pytest.raises(error, match="from a forked process"):
            action()

    return check


@pytest.mark.parametrize("cache", ["none", "readahead", "background", "mmap", "bytes", "blockcache", "all"])
@pytest.mark.long(cache=["mmap", "bytes", "blockcache", "all"])
def test_children_read_an_inherited_file(fs, data, cache):
    def sample():
        for offset in random.SystemRandom().sample(range(70_000, 290_000, 1000), count(quick=8, long=100)):
            file.seek(offset)
            assert file.read(2000) == CONTENT[offset : offset + 2000]

    with fs.open(f"{data.object_id}/file", cache_type=cache, block_size=1000) as file:
        sample()
        in_children(sample, sample, sample)
        sample()


def test_threads_get_each_line_of_a_shared_file_once(fs, data):
    with fs.open(f"{data.object_id}/file", block_size=10_000) as file, ThreadPoolExecutor(4) as pool:
        lines = pool.map(lambda number: file.readline() if number % 2 else file.read(1000), range(300))
        assert sorted(lines) == CONTENT.splitlines(keepends=True)


def test_a_fork_while_another_thread_connects(cluster, data, monkeypatch):
    entered, forked, local = threading.Event(), threading.Event(), _discovery.local

    def slowly(directory):
        if not entered.is_set():
            entered.set()
            forked.wait(60)
        return local(directory)

    monkeypatch.setattr(_discovery, "local", slowly)
    volume = atoll.Volume.from_id(data.object_id, cluster.client())
    with ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(forked.set)
        pool.submit(asyncio.run, volume.hydrate.aio())
        assert entered.wait(60)
        in_children(lambda: asyncio.run(volume.listdir.aio("/")))


def test_a_started_iterator_stays_with_its_process(data):
    started, unstarted = data.read_file("file"), data.read_file("file")
    first = next(started)
    in_children(refused(lambda: next(started)), started.close, lambda: list(unstarted))
    assert first + b"".join(started) == b"".join(unstarted) == CONTENT


@pytest.mark.parametrize("compression", [None, "gzip"])
def test_a_written_file_stays_with_its_process(fs, volume, compression):
    with fs.open(f"{volume.object_id}/file", "wb", compression=compression) as file:
        file.write(b"one")
        in_children(refused(lambda: file.write(b"child"), OSError), refused(file.close, OSError), file.__del__)
        with pytest.raises(TypeError):
            pickle.dumps(file)
        assert contents(volume) == {}
        file.write(b"two")
    assert fs.read_text(f"{volume.object_id}/file", compression=compression) == "onetwo"


def test_a_child_is_outside_its_parents_transaction(fs, volume):
    with fs.transaction:
        in_children(lambda: fs.pipe(f"{volume.object_id}/file", b"child"))
    assert read(volume, "file") == b"child"


def test_a_batch_stays_with_its_process(volume):
    with volume.batch_upload() as batch:
        batch.put_file(io.BytesIO(b"1"), "parent")
        in_children(refused(lambda: batch.put_file(__file__, "child")), refused(lambda: batch.__exit__(None, None, None)))
        with pytest.raises(TypeError, match="cannot pickle an open batch"):
            pickle.dumps(batch)
    assert pickle.loads(pickle.dumps(batch)).receipt == batch.receipt
    assert contents(volume) == {"parent": b"1"}


def test_calls_stay_with_their_process(cluster):
    app = atoll.App()
    inner = app.function()(lambda: None)

    @app.function(timeout=60)
    def outer():
        context = multiprocessing.get_context("fork")
        child = context.Process(target=inner.spawn)
        child.start()
        child.join()
        return child.exitcode

    with app.run():
        call = outer.spawn()
        in_children(refused(call.get), refused(call.cancel), refused(lambda: asyncio.run(call.get.aio())))
        assert call.get() == 1


def test_used_objects_and_their_methods_can_be_pickled(cluster, data):
    client = cluster.client()
    volume = atoll.Volume.from_id(data.object_id, client).hydrate()
    copied_client, listdir, read_file = pickle.loads(pickle.dumps((client, volume.listdir, volume.read_file)))
    assert (copied_client.regions, listdir("/"), b"".join(read_file("file"))) == (client.regions, data.listdir("/"), CONTENT)
