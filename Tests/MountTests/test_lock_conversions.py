"""Changing between a shared and an exclusive lock on a network file system."""

import fcntl
import mmap

import pytest

from mounts import HOME, together


@pytest.fixture
def files(create):
    """One file, open on two hosts."""
    share = create("nfs")
    points = [share.mount(region=HOME) for _ in range(2)]
    (points[0] / "file").write_bytes(b"old")
    with open(points[0] / "file", "r+b", 0) as first, open(points[1] / "file", "r+b", 0) as second:
        yield first, second


@pytest.mark.parametrize("lock", [fcntl.flock, fcntl.lockf])
def test_a_downgrade_stores_mapped_pages(files, lock):
    writer, reader = files
    lock(writer, fcntl.LOCK_EX)
    with mmap.mmap(writer.fileno(), 0) as pages:
        pages[:] = b"new"
        lock(writer, fcntl.LOCK_SH)
        lock(reader, fcntl.LOCK_SH)
        assert reader.read() == b"new"


@pytest.mark.timeout(60, method="thread")
def test_two_upgrades_of_flock_do_not_deadlock(files):
    def append(file):
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0, 2)
        file.write(b"+")
        fcntl.flock(file, fcntl.LOCK_UN)

    for file in files:
        fcntl.flock(file, fcntl.LOCK_SH)
    together(*[lambda file=file: append(file) for file in files])
    fcntl.flock(files[0], fcntl.LOCK_SH)
    files[0].seek(0)
    assert files[0].read() == b"old++"
