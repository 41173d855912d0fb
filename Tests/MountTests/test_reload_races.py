"""A file that is open during a reload, or is opened during one, shows exactly one version."""

import contextlib
import errno
import os
import time
from pathlib import Path

import pytest

from mounts import HOME, MANUAL, sync, together

OLD, NEW = b"old" * 10, b"new" * 7_000


@pytest.fixture
def point(volume):
    """A mount that shows `file` as OLD. Another host has since rewritten it in place."""
    volume.put({"file": OLD})
    writer, point = volume.mount(*MANUAL, region=HOME), volume.mount(*MANUAL)
    (writer / "file").write_bytes(NEW)
    sync(writer)
    return point


@contextlib.contextmanager
def descriptor(path, flags):
    number = os.open(path, flags)
    try:
        yield number
    finally:
        with contextlib.suppress(OSError):
            os.close(number)


@contextlib.contextmanager
def stale():
    with pytest.raises(OSError) as raised:
        yield
    assert raised.value.errno == errno.ESTALE


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("reader", ["open", "closed", "closed-after-stat"])
def test_a_superseded_inode_keeps_its_version(cluster, point, reader):
    """The O_PATH descriptor represents a lookup that ended just before the reload."""
    with descriptor(point / "file", os.O_PATH) as found, open(point / "file", "rb") as old:
        cluster.cli("volume", "reload", point)
        if reader != "closed":
            assert os.fstat(old.fileno()).st_size == len(OLD)
        if reader != "open":
            old.close()
            sync(point)
        assert Path(f"/proc/self/fd/{found}").read_bytes() == OLD
        with stale():
            os.close(os.open(f"/proc/self/fd/{found}", os.O_WRONLY))
        assert (point / "file").read_bytes() == NEW


def test_a_stale_writer_fails_at_once_and_blocks_no_commit(cluster, volume, point):
    with descriptor(point / "file", os.O_WRONLY) as writer:
        with open(point / "file", "rb"):
            cluster.cli("volume", "reload", point)
        with stale():
            os.write(writer, b"refused")
        (point / "other").write_bytes(b"other")
        sync(point)
        assert volume.published() == {"file": NEW, "other": b"other"}
        with stale():
            os.write(writer, b"more")


def test_an_old_reader_can_seek_and_copy(cluster, point):
    with descriptor(point / "file", os.O_RDONLY) as old:
        cluster.cli("volume", "reload", point)
        assert (os.lseek(old, 3, os.SEEK_DATA), os.lseek(old, 3, os.SEEK_HOLE)) == (3, len(OLD))
        with pytest.raises(OSError) as raised:
            os.lseek(old, len(OLD), os.SEEK_DATA)
        assert raised.value.errno == errno.ENXIO
        with open(point / "copy", "wb") as copy:
            assert os.copy_file_range(old, copy.fileno(), len(NEW), 0) == len(OLD)
    assert (point / "copy").read_bytes() == OLD


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("seen_by", ["stat", "read"])
def test_sendfile_during_a_reload_sends_a_whole_version(cluster, volume, tmp_path, seen_by):
    """The mount invalidates inodes in the order of their first lookup, so `last` is opened before its turn."""
    names = ["first", *(f"{number}/file" for number in range(400)), "last"]
    volume.put(dict.fromkeys(names, OLD))
    writer, point = volume.mount(*MANUAL, region=HOME), volume.mount(*MANUAL)
    for name in names:
        (point / name).stat()
    for name in ("first", "last"):
        (writer / name).write_bytes(NEW)
    sync(writer)

    def send():
        deadline = time.monotonic() + 60
        first = point / "first"
        while (first.stat().st_size if seen_by == "stat" else len(first.read_bytes())) != len(NEW):
            assert time.monotonic() < deadline
        with descriptor(point / "last", os.O_RDONLY) as source, open(tmp_path / "sent", "wb") as target:
            while os.sendfile(target.fileno(), source, None, 1 << 20):
                pass

    together(send, lambda: cluster.cli("volume", "reload", point))
    assert (tmp_path / "sent").read_bytes() in ([OLD, NEW] if seen_by == "stat" else [NEW])
