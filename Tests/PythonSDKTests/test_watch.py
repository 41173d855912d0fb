"""`Volume.watch`, and mounts that follow."""

import asyncio
import errno
import signal
import subprocess
import sys
import threading

import pytest

import atoll
from atoll import _watch
from atoll.exception import InvalidError, NotFoundError
from clusters import wait_for
from storage import put

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]

# Well below the time for which a node holds a query.
PROMPT_S = _watch._WAIT_S / 2


def test_versions_arrive_in_order_and_resume_in_another_region(regional, volume, monkeypatch):
    monkeypatch.setattr(_watch, "_WAIT_S", 0.1)
    watch = volume.watch()
    assert (watch.cursor, next(watch).version, watch.cursor) == (None, 0, 0)
    threading.Timer(0.3, put, (volume, {"a": b"1"}), {"message": "late"}).start()
    assert next(watch).message == "late"
    receipts = [put(volume, {"a": content}) for content in (b"2", b"3", b"4")]
    assert (next(watch).version, watch.cursor) == (2, 2)
    remote = atoll.Volume.from_id(volume.object_id, regional.client(region="ap-northeast-1"))
    resumed = remote.watch(after=watch.cursor)
    assert [next(resumed).version, next(resumed).version] == [3, 4]
    assert next(remote.watch(after=receipts[1])) == volume.history()[0]


def test_a_tag_is_awaited_and_can_move_backwards(volume):
    first, second = put(volume, {"a": b"1"}), put(volume, {"a": b"2"})
    with pytest.raises(NotFoundError):
        next(volume.watch("prod"))
    watch = volume.watch("prod", after=0)
    threading.Timer(0.1, volume.tag, ("prod", second)).start()
    version = next(watch)
    assert (version.version, version.tags) == (2, ("prod",))
    put(volume, {"a": b"3"})
    threading.Timer(0.1, volume.tag, ("prod", first)).start()
    assert next(volume.watch("prod", after=watch.cursor)).version == next(watch).version == 1
    for tag, after in (("prod", first), ("prod", -1), (None, "prod")):
        with pytest.raises(InvalidError):
            volume.watch(tag, after=after)


def test_cancellation_loses_nothing_and_close_ends_a_wait(volume):
    async def main():
        watch = volume.watch.aio(after=0)
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(anext(watch), 0.1)
        put(volume, {"a": b"1"})
        assert (watch.cursor, (await anext(watch)).version) == (0, 1)
        waits = asyncio.gather(anext(watch, "ended"), asyncio.to_thread(next, watch, "ended"))
        await asyncio.sleep(0.1)
        await watch.aclose()
        assert await asyncio.wait_for(waits, PROMPT_S) == ["ended", "ended"]

    asyncio.run(main())


def test_deleting_the_volume_ends_a_watch(cluster, name):
    watch = atoll.Volume.from_name(name, create_if_missing=True).watch()
    next(watch)
    threading.Timer(0.1, atoll.Volume.objects.delete, (name,)).start()
    with pytest.raises(NotFoundError):
        next(watch)


WATCHER = """
import asyncio, signal, sys, threading, atoll
signal.signal(signal.SIGINT, signal.default_int_handler)
watch = atoll.Volume.from_id(sys.argv[1]).watch()
next(watch)
threading.Timer(0.2, print, ["waiting"]).start()
"""


@pytest.mark.parametrize("wait", ["next(watch)", "asyncio.run(anext(watch))"])
@pytest.mark.long
def test_ctrl_c_ends_the_program(volume, cluster, wait):
    command = [sys.executable, "-u", "-c", WATCHER + wait, volume.object_id]
    with subprocess.Popen(command, env=cluster.variables, stdout=subprocess.PIPE, text=True) as watcher:
        try:
            assert watcher.stdout.readline() == "waiting\n"
            watcher.send_signal(signal.SIGINT)
            assert watcher.wait(PROMPT_S) == -signal.SIGINT
        finally:
            watcher.kill()


def test_mounts_follow_the_newest_version_and_a_tag(volume, tmp_path):
    volume.tag("prod", put(volume, {"d/a": b"1"}))
    newest, released = tmp_path / "newest/d/a", tmp_path / "released/a"
    with volume.with_mount_options(sub_path="d").mount(released.parent, follow="prod"):
        with volume.mount(tmp_path / "newest", follow=True):
            put(volume, {"d/a": b"2"})
            wait_for(lambda: newest.read_bytes() == b"2")
        assert released.read_bytes() == b"1"
        with released.open("rb") as file:
            volume.tag("prod")
            wait_for(lambda: released.read_bytes() == b"2")
            assert file.read() == b"1"
        with pytest.raises(OSError) as raised:
            released.write_bytes(b"")
        assert raised.value.errno == errno.EROFS
        for call, text in [(volume.reload, "follow"), (volume.commit, "read-only")]:
            with pytest.raises(RuntimeError, match=text):
                call()
