"""Taking a lock on a network file system, and changing between a shared and an exclusive one."""

import errno
import fcntl
import json
import mmap
import os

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


def test_a_first_lock_waits_for_the_primary_region_once(create):
    point = create("nfs").mount("--attribute-cache", 600)
    (point / "file").write_bytes(b"old")
    with open(point / "file", "r+b", 0) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        assert json.loads(os.getxattr(point, "system.atoll.statistics"))["requests"]["flock"]["roundTrips"] == 1


def test_a_first_lock_fails_if_another_host_has_removed_the_file(files):
    first, second = files
    second.close()
    os.unlink(second.name)
    with pytest.raises(OSError) as raised:
        fcntl.flock(first, fcntl.LOCK_EX)
    assert raised.value.errno == errno.ESTALE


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
