"""What a mount does after an outage in which calls have timed out, or its locks have lapsed."""

import contextlib
import fcntl
import os
import signal
import sqlite3
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from descriptors import outcome
from mounts import HOME, LOCAL, LOCAL_NODE, MANUAL, together
from pauses import paused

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


@pytest.mark.long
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


def pid_of_node(cluster):
    return next(node["pid"] for node in cluster.nodes if node["name"] == LOCAL_NODE)


def write(path):
    with open(path, "wb") as file:
        file.write(b"new")
        file.flush()
        os.fsync(file.fileno())


#: A change that times out, a later call, and the volume if both are applied in that order.
UNDECIDED = {
    "unlink": (lambda root: os.unlink(root / "d/a"), write, {"d/a": b"new"}),
    "rename": (lambda root: os.rename(root / "d/a", root / "d/b"), write, {"d/a": b"new", "d/b": b"old"}),
    "directory": (lambda root: os.rename(root / "d", root / "e"), write, {"e/a": b"old"}),
    "truncate": (lambda root: os.rename(root / "d/a", root / "d/b"), lambda path: os.truncate(path, 0), {"d/b": b"old"}),
}


@pytest.mark.parametrize("is_open", [True, pytest.param(False, marks=pytest.mark.long)])
@pytest.mark.parametrize("case", [name if name == "unlink" else pytest.param(name, marks=pytest.mark.long) for name in UNDECIDED])
def test_a_name_that_a_timed_out_change_takes_away_leads_to_no_file(cluster, volume, case, is_open):
    change, later, expected = UNDECIDED[case]
    volume.put({"d/a": b"old"})
    point = volume.mount(*MANUAL, "--on-unreachable", "fail", "--timeout", 2)
    assert (point / "d/a").read_bytes() == b"old" and not (point / "d/b").exists() and not (point / "e").exists()
    with ThreadPoolExecutor() as pool, open(point / "d/a", "rb") if is_open else contextlib.nullcontext():
        with paused(pid_of_node(cluster)):
            assert outcome(change, point) == "ETIMEDOUT"
            call = pool.submit(outcome, later, point / "d/a")
            time.sleep(0.3)
        error = call.result()
    wait_for(lambda: outcome(os.mkdir, point / "probe") in (None, "EEXIST"))
    if error == "ETIMEDOUT":
        error = outcome(later, point / "d/a")
    assert error == (None if "d/a" in expected else "ENOENT")
    cluster.cli("volume", "commit", point)
    assert volume.published() == expected


@pytest.mark.long
def test_an_append_leaves_no_gap_after_a_truncation_that_timed_out(cluster, volume):
    point = volume.mount(*MANUAL, "--on-unreachable", "fail", "--timeout", 2)
    log = os.open(point / "log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
    os.write(log, b"old")
    os.fsync(log)
    with paused(pid_of_node(cluster)):
        assert outcome(os.ftruncate, log, 0) == "ETIMEDOUT"
        appended = outcome(os.write, log, b"new")
    outcome(os.close, log)
    assert appended == "EIO"
    wait_for(lambda: (point / "log").read_bytes() == b"")


@pytest.mark.long
@pytest.mark.parametrize("attempt", range(5))
def test_no_open_reaches_a_file_while_the_kernel_drops_its_name(cluster, volume, attempt):
    volume.put({"d/a": b"old"})
    point = volume.mount(*MANUAL, "--on-unreachable", "fail", "--timeout", 2)
    resumed = threading.Event()

    def open_after(delay):
        resumed.wait()
        time.sleep(delay)
        return outcome(lambda: os.close(os.open(point / "d/a", os.O_WRONLY)))

    with open(point / "d/a", "rb"), ThreadPoolExecutor(200) as pool:
        opens = [pool.submit(open_after, number / 5_000) for number in range(200)]
        with paused(pid_of_node(cluster)):
            removal = outcome(os.unlink, point / "d/a")
            time.sleep(0.3)
        resumed.set()
        assert (removal, {call.result() for call in opens} - {"ENOENT", "ETIMEDOUT"}) == ("ETIMEDOUT", set())


@pytest.mark.long
@pytest.mark.parametrize("flags", [os.O_DIRECTORY, os.O_PATH], ids=["directory", "path"])
@pytest.mark.parametrize("path", ["work", "work/below"])
def test_a_directory_is_not_found_under_the_name_that_a_timed_out_rename_takes_away(cluster, volume, flags, path):
    volume.put({"top/work/below/result": b"old"})
    point = volume.mount(*MANUAL, "--on-unreachable", "fail", "--timeout", 2)
    assert (point / "top/work/below/result").exists() and not (point / "top/archive").exists()
    top = os.open(point / "top", os.O_PATH)
    resume = threading.Timer(3, os.kill, [pid_of_node(cluster), signal.SIGCONT])
    try:
        with paused(pid_of_node(cluster)):
            resume.start()
            renamed = outcome(lambda: os.rename("work", "archive", src_dir_fd=top, dst_dir_fd=top))
            opened = outcome(lambda: os.close(os.open(path, flags, dir_fd=top)))
            resume.join()
    finally:
        os.close(top)
    assert (renamed, opened) in [("ETIMEDOUT", "ENOENT"), ("ETIMEDOUT", "ETIMEDOUT")]
