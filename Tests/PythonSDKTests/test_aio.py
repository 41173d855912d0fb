"""The `.aio` twins, and their cancellation."""

import asyncio
import contextlib
import io
import os
import threading

import pytest

from atoll import App, NetworkFileSystem, Volume, _threads
from atoll._aio import Context, Stream
from atoll._api import downloads
from atoll.exception import DeprecationError, NotFoundError
from storage import paths, put
from tiers import count

pytest_plugins = ["storage"]

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


async def collect(stream):
    return [item async for item in stream]


def test_catalog_calls(name):
    async def main():
        await Volume.objects.create.aio(f"{name}-old")
        await Volume.rename.aio(f"{name}-old", name)
        volume = await Volume.from_name(name).hydrate.aio()
        assert (await volume.info.aio()).name == name
        with pytest.warns(DeprecationError):
            assert (await Volume.lookup.aio(name)).object_id == volume.object_id
        assert name in [handle.name for handle in await Volume.objects.list.aio()]
        await Volume.objects.delete.aio(name)
        assert (await NetworkFileSystem.create_deployed.aio(name)).startswith("sv-")
        await NetworkFileSystem.delete.aio(name)
        with pytest.raises(NotFoundError):
            await NetworkFileSystem.from_name(name).hydrate.aio()

    asyncio.run(main())


def test_volume_calls(tmp_path):
    async def main():
        async with Volume.ephemeral() as volume:
            async with volume.batch_upload.aio() as batch:
                batch.put_file(io.BytesIO(b"1"), "a")
            await volume.copy_files.aio(["a"], "d/b")
            await volume.remove_file.aio("a")
            assert [entry.path for entry in await collect(volume.iterdir.aio("/"))] == ["d", "d/b"]
            assert await collect(volume.read_file.aio("d/b")) == [b"1"]
            assert await volume.read_file_into_fileobj.aio("d/b", io.BytesIO()) == 1
            with pytest.raises(FileNotFoundError):
                await collect(volume.read_file.aio("a"))
            async with volume.mount.aio(tmp_path):
                await volume.rollback.aio(batch.receipt)
                await volume.reload.aio()
                (tmp_path / "a").rename(tmp_path / "c")
                await volume.commit.aio()
            assert [entry.path for entry in await volume.listdir.aio("/")] == ["c"]
            assert [change.path for change in await volume.diff.aio(0, (await volume.history.aio())[0])] == ["/c"]
            assert await volume.conflicts.aio() == []
            with pytest.raises(NotFoundError):
                await volume.resolve_conflict.aio(1)
        assert not os.path.ismount(tmp_path)

    asyncio.run(main())


def test_network_file_system_calls(tmp_path):
    (tmp_path / "local").write_bytes(b"1")

    async def main():
        async with NetworkFileSystem.ephemeral.aio() as nfs:
            sizes = await asyncio.gather(*(nfs.write_file.aio(f"d/{size}", io.BytesIO(bytes(size))) for size in range(8)))
            assert sizes == [entry.size for entry in await nfs.listdir.aio("d")] == list(range(8))
            await nfs.remove_file.aio("d", recursive=True)
            await nfs.add_local_file.aio(tmp_path / "local")
            await nfs.add_local_dir.aio(tmp_path, "copy")
            assert sorted(entry.path for entry in await collect(nfs.iterdir.aio("**/local"))) == ["/copy/local", "/local"]
            assert await collect(nfs.read_file.aio("local")) == [b"1"]

    asyncio.run(main())


def gather(action, number):
    async def main():
        return await asyncio.wait_for(asyncio.gather(*(action() for _ in range(number))), count(quick=60, long=900))

    return asyncio.run(main())


def test_few_of_many_concurrent_reads_are_in_progress(volume):
    put(volume, {"file": b"content"})
    reading, number = set(), count(quick=400, long=10_000)

    async def read():
        content = b""
        async for block in volume.read_file.aio("file"):
            reading.add(asyncio.current_task())
            assert len(reading) <= 64
            content += block
        reading.remove(asyncio.current_task())
        return content

    assert gather(read, number) == [b"content"] * number


def test_suspended_reads_hold_few_connections_and_block_no_other(volume, monkeypatch):
    monkeypatch.setattr(downloads, "_STREAMING_MAX", 3)
    monkeypatch.setattr(_threads, "LIMIT", 2)
    content = os.urandom(300_000)
    put(volume, {"file": content, "empty": b""})

    async def read_in_step():
        descriptors = len(os.listdir("/proc/self/fd"))
        streams = [volume.read_file.aio("file") for _ in range(12)]
        heads = [await anext(stream) for stream in streams]
        assert len(os.listdir("/proc/self/fd")) <= descriptors + 4
        assert await collect(volume.read_file.aio("empty")) == []
        # The last reads by ranges throughout. The others stream their rest once the first have finished.
        for index in range(-1, 11):
            assert heads[index] + b"".join(await collect(streams[index])) == content

    gather(read_in_step, 1)


def test_maps_leave_threads_for_their_inputs(volume):
    function, waiting, all_wait = App().function()(lambda entry: entry), [], asyncio.Event()

    async def inputs():
        waiting.append(None)
        if len(waiting) == 64:
            all_wait.set()
        await all_wait.wait()
        async for entry in volume.iterdir.aio("/"):
            yield entry

    assert gather(lambda: collect(function.map.aio(inputs())), 64) == [[]] * 64


class Gate:
    """Holds a thread until the test has cancelled the task that waits for it."""

    def __init__(self):
        self.reached, self.opened = threading.Event(), threading.Event()

    def hold(self):
        self.reached.set()
        assert self.opened.wait(60)

    async def cancel(self, coroutine):
        task = asyncio.ensure_future(coroutine)
        assert await asyncio.to_thread(self.reached.wait, 60)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_a_cancelled_upload_stores_nothing(kind, request):
    handle, gate, readers = request.getfixturevalue(kind), Gate(), []

    class SlowFile(io.BytesIO):
        def read(self, size=-1):
            if self.tell():
                readers.append(threading.current_thread())
                gate.hold()
            return super().read(size)

    async def upload():
        if kind == "nfs":
            await handle.write_file.aio("d/a", SlowFile(bytes(4 << 20)))
            return
        async with handle.batch_upload() as batch:
            batch.put_file(io.BytesIO(b"1"), "small")
            batch.put_file(SlowFile(bytes(4 << 20)), "d/a")

    asyncio.run(gate.cancel(upload()))
    gate.opened.set()
    readers[0].join(60)
    assert len(readers) == 1 and not readers[0].is_alive()
    assert paths(handle) == []


def test_a_stream_can_be_closed_after_a_cancelled_read():
    gate, closed = Gate(), threading.Event()

    def items():
        try:
            gate.hold()
            yield 1
        finally:
            closed.set()

    async def main():
        stream = Stream(items())
        await gate.cancel(collect(stream))
        closing = asyncio.ensure_future(stream.aclose())
        # Closing cannot succeed while the other thread is inside the generator.
        assert not (await asyncio.wait([closing], timeout=0.05))[0]
        gate.opened.set()
        await closing

    try:
        asyncio.run(main())
    finally:
        gate.opened.set()
    assert closed.is_set()


def test_a_cancelled_entry_is_undone():
    gate, left = Gate(), threading.Event()

    @contextlib.contextmanager
    def resource():
        gate.hold()
        yield
        left.set()

    asyncio.run(gate.cancel(Context(resource()).__aenter__()))
    gate.opened.set()
    assert left.wait(60)
