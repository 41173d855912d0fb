"""What a mount of a network file system does after an outage in which calls have timed out, or its locks have lapsed."""

import fcntl
import os
import sqlite3
import threading

import pytest

from clusters import wait_for
from descriptors import outcome
from mounts import HOME, LOCAL, together

FAILING = ("--on-unreachable", "fail", "--timeout", 1)


def is_served(point):
    return outcome(os.statvfs, point) != "ETIMEDOUT"


@pytest.mark.long
def test_a_lock_outlives_the_writes_that_were_made_under_it(create, faults):
    share = create("nfs")
    point, other = share.mount(*FAILING), share.mount(region=HOME)
    (other / "file").write_bytes(b"old")
    with open(point / "file", "r+b", 0) as file, open(other / "file", "r+b", 0) as rival:
        fcntl.flock(file, fcntl.LOCK_EX)
        with faults.prepared_kill() as kill:
            file.write(b"new")
            kill()
        assert outcome(fcntl.flock, file, fcntl.LOCK_UN) == "ETIMEDOUT"
        faults.clear()
        wait_for(lambda: is_served(point))
        assert outcome(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB) == "EAGAIN"
        fcntl.flock(file, fcntl.LOCK_UN)
        fcntl.flock(rival, fcntl.LOCK_EX)
        assert rival.read() == b"new"


def test_calls_that_time_out_leave_no_lock_no_hidden_name_and_no_gap(create, faults):
    share = create("nfs")
    point, other = share.mount(*FAILING), share.mount(region=HOME)
    locked, removed, truncated = (os.open(point / name, os.O_RDWR | os.O_CREAT | os.O_APPEND) for name in ("locked", "removed", "log"))
    fcntl.lockf(locked, fcntl.LOCK_EX)
    (point / "removed").unlink()
    os.write(truncated, b"old")
    os.fsync(truncated)

    faults.kill_node()
    closing = threading.Thread(target=together, args=[lambda file=file: outcome(os.close, file) for file in (locked, removed)])
    closing.start()
    assert outcome(os.ftruncate, truncated, 0) == "ETIMEDOUT"
    closing.join(30)
    has_returned = not closing.is_alive()
    faults.clear()
    wait_for(lambda: is_served(point))
    # The truncation may have been applied, so the kernel's size is no offset for an append.
    appended = outcome(os.write, truncated, b"new")
    outcome(os.close, truncated)
    assert (has_returned, appended) == (True, "EIO")
    wait_for(lambda: sorted(os.listdir(other)) == ["locked", "log"])
    with open(other / "locked", "r+b", 0) as rival:
        wait_for(lambda: outcome(fcntl.lockf, rival, fcntl.LOCK_EX | fcntl.LOCK_NB) is None)


@pytest.mark.long
@pytest.mark.parametrize("locking", ["normal", "exclusive"])
def test_a_wal_commit_fails_after_another_host_has_taken_the_database(create, faults, locking):
    share = create("nfs")
    point, other = share.mount(), share.mount(region=HOME)
    first = sqlite3.connect(point / "db", isolation_level=None)
    first.execute(f"pragma locking_mode = {locking}")
    first.executescript("pragma journal_mode = wal; create table rows(name); begin immediate; insert into rows values ('first')")

    def insert_elsewhere():
        second = sqlite3.connect(other / "db", isolation_level=None, timeout=1)
        try:
            return second.execute("insert into rows values ('second')") and second
        except sqlite3.OperationalError:
            return second.close()

    faults.isolate(LOCAL)
    second = wait_for(insert_elsewhere, timeout=120)
    faults.clear()
    with pytest.raises(sqlite3.OperationalError):
        first.execute("commit")
    assert second.execute("select name from rows").fetchall() == [("second",)]
    for connection in (first, second):
        connection.close()
