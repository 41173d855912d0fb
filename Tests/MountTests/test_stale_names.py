"""A name that the kernel has cached must not lead a program on a network file system to the wrong file, or past a journal."""

import contextlib
import errno
import fcntl
import functools
import itertools
import json
import os
import sqlite3
import subprocess
import sys
from pathlib import Path

import pytest

from clusters import wait_for
from mounts import HOME, repeating, run, scaled, together

KILLED_WRITER = """
import os, sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.executescript(f"pragma journal_mode={sys.argv[2]}; pragma cache_size=5; begin; update t set v = v - 1 where id = 0")
print("begun", flush=True)
input()
database.execute("update t set v = v - 1")
os.kill(os.getpid(), 9)
"""

LOG_WRITER = """
import os, sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.executescript("pragma journal_mode=wal; pragma synchronous=full; create table t(v); insert into t values(1)")
print("begun", flush=True)
input()
database.executescript("insert into t values(2); insert into t values(3)")
database.close() if sys.argv[2] == "close" else os.kill(os.getpid(), 9)
"""


@pytest.fixture
def hosts(create):
    """The names and attributes of the second do not expire during a test."""
    share = create("nfs")
    return share.mount(region=HOME), share.mount("--attribute-cache", 600, region=HOME)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("mode", ["delete", "truncate"])
def test_sqlite_rolls_back_the_transaction_of_another_host(hosts, mode):
    def total():
        with contextlib.closing(sqlite3.connect(hosts[1] / "db", timeout=30)) as database:
            return database.execute("select sum(v) from t").fetchone()[0]

    with contextlib.closing(sqlite3.connect(hosts[0] / "db")) as database, database:
        database.execute("create table t(id integer primary key, v, pad)")
        database.executemany("insert into t values(?, 100, zeroblob(2000))", [(number,) for number in range(100)])
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", KILLED_WRITER, hosts[0] / "db", mode], **pipes) as writer:
        assert writer.stdout.readline() == "begun\n"
        assert total() == 10_000
        writer.communicate("\n", timeout=60)
    assert total() == 10_000


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("backups", [1, 14, 120])
@pytest.mark.parametrize("keep", [os.link, os.rename], ids=["link", "rename"])
def test_writing_a_replaced_name_leaves_the_old_file_alone(hosts, keep, backups):
    first, second = hosts
    (first / "file").write_text("old")
    assert (second / "file").read_text() == "old"
    keep(first / "file", first / "backup0")
    for number in range(1, backups):
        os.link(first / "backup0", first / f"backup{number}")
    for number in range(backups):
        (second / f"backup{number}").stat()
    (first / "draft").write_text("new")
    (second / "draft").stat()
    (first / "draft").rename(first / "file")
    (second / "file").write_text("newest")
    for host in hosts:
        assert [(host / name).read_text() for name in ("file", "backup0")] == ["newest", "old"]


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("end", ["kill", "close"])
def test_sqlite_finds_the_commits_of_the_host_that_had_the_log_before(hosts, end):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", LOG_WRITER, hosts[0] / "db", end], **pipes) as writer:
        assert writer.stdout.readline() == "begun\n"
        with contextlib.closing(sqlite3.connect(hosts[1] / "db", timeout=30)) as database:

            def rows():
                with contextlib.suppress(sqlite3.OperationalError):
                    return database.execute("select count(*) from t").fetchall()

            assert rows() is None
            writer.communicate("\n", timeout=60)
            wait_for(rows)
            assert rows() == [(3,)]


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("keeps_old", [False, True])
def test_opens_find_the_newest_file_while_its_directory_is_listed(hosts, keeps_old):
    first, second = hosts
    (first / "file").write_text("0")
    numbers, newest = itertools.count(1), 0

    def replace():
        nonlocal newest
        number = next(numbers)
        (first / "draft").write_text(str(number))
        if keeps_old:
            os.link(first / "file", first / f"old{number}")
        (first / "draft").rename(first / "file")
        newest = number

    def read():
        least = newest
        assert int((second / "file").read_text()) >= least

    with repeating(replace, read, read, read, lambda: os.listdir(second)) as threads:
        wait_for(lambda: newest >= scaled(quick=60, long=600) or any(thread.done() for thread in threads), timeout=600)


@pytest.mark.long
def test_a_read_only_sqlite_reader_finds_each_commit_in_the_log(hosts):
    def commit(statements):
        script = "import os, sqlite3, sys; database = sqlite3.connect(sys.argv[1]); database.executescript(sys.argv[2]); os._exit(0)"
        run(sys.executable, "-c", script, hosts[0] / "db", statements)

    commit("pragma journal_mode=wal; create table t(v)")
    with contextlib.closing(sqlite3.connect(f"file:{hosts[1]}/db?mode=ro&readonly_shm=1", uri=True, timeout=30)) as reader:

        def rows():
            with contextlib.suppress(sqlite3.OperationalError):
                return reader.execute("select count(*) from t").fetchall()

        for number in range(3):
            wait_for(rows)
            assert rows() == [(number,)]
            commit("insert into t values(1)")


@pytest.mark.long
def test_an_open_that_follows_a_failed_one_is_verified(hosts):
    """An open may fail if the name changes twice during the call. It must never return a file that was renamed before it."""
    first, second = hosts
    renamed = []

    def rotate():
        with contextlib.suppress(OSError):
            open(first / "file", "a").close()
        (first / "file").rename(first / f"old{len(renamed)}")
        renamed.append((first / f"old{len(renamed)}").stat().st_ino)

    def append():
        count = len(renamed)
        try:
            with open(second / "file", "a") as file:
                assert os.fstat(file.fileno()).st_ino not in renamed[:count]
        except OSError as error:
            assert error.errno == errno.ESTALE

    with repeating(rotate, append, append, append) as threads:
        wait_for(lambda: len(renamed) >= scaled(quick=150, long=1000) or any(thread.done() for thread in threads), timeout=600)


def test_an_open_of_a_missing_file_does_not_vouch_for_the_next(hosts):
    first, second = hosts
    for name in ("pid", "log"):
        (first / name).write_text("old")
        (second / name).stat()
    (first / "pid").unlink()
    (first / "log").rename(first / "log.1")
    (first / "log").write_text("new")
    with pytest.raises(FileNotFoundError):
        (second / "pid").read_text()
    (second / "log.1").stat()
    (second / "log").write_text("newest")
    for host in hosts:
        assert [(host / name).read_text() for name in ("log.1", "log")] == ["old", "newest"]


def test_an_open_of_a_removed_link_does_not_vouch_for_the_other_links(hosts):
    first, second = hosts
    (first / "removed").write_text("old")
    os.link(first / "removed", first / "log")
    for name in ("log", "removed"):
        (second / name).stat()
    os.link(first / "log", first / "log.1")
    (first / "removed").unlink()
    (first / "draft").write_text("new")
    (first / "draft").rename(first / "log")
    with pytest.raises(FileNotFoundError):
        (second / "removed").read_text()
    (second / "log.1").stat()
    (second / "log").write_text("newest")
    for host in hosts:
        assert [(host / name).read_text() for name in ("log.1", "log")] == ["old", "newest"]


@pytest.mark.parametrize("make", [Path.mkdir, Path.touch], ids=["directory", "file"])
def test_a_renamed_name_leads_to_the_object_that_has_moved(hosts, make):
    first, second = hosts
    make(first / "inbox")
    (second / "inbox").stat()
    (first / "inbox").rename(first / "theirs")
    make(first / "inbox")
    (second / "inbox").rename(second / "mine")
    assert (second / "mine").stat().st_ino == (first / "mine").stat().st_ino != (first / "theirs").stat().st_ino


def test_a_removal_checks_the_type_that_the_name_has_now(hosts):
    first, second = hosts
    (first / "a").mkdir()
    (first / "b").touch()
    for name in "ab":
        (second / name).stat()
    (first / "a").rmdir()
    (first / "a").write_text("kept")
    (first / "b").unlink()
    (first / "b").mkdir()
    with pytest.raises(NotADirectoryError):
        (second / "a").rmdir()
    with pytest.raises(IsADirectoryError):
        (second / "b").unlink()
    assert sorted(os.listdir(first)) == ["a", "b"]


@pytest.mark.skipif(os.geteuid() != 0, reason="other users need root")
def test_a_removal_in_a_sticky_directory_checks_the_owner_that_the_name_has_now(hosts):
    first, second = hosts
    first.chmod(0o1777)
    (first / "file").touch()
    os.chown(first / "file", 54321, 54321)
    os.listdir(second)
    os.chmod(second, 0o1777)
    (second / "file").stat()
    (first / "draft").write_text("kept")
    (first / "draft").rename(first / "file")
    result = subprocess.run(["unlink", "file"], cwd=second, user=54321, capture_output=True, text=True)
    assert "not permitted" in result.stderr
    assert (first / "file").read_text() == "kept"


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("name", ["db-shm", "db-wal"])
@pytest.mark.parametrize("lock", [fcntl.flock, fcntl.lockf])
def test_a_lock_of_a_whole_file_does_not_conflict_with_the_mounts_own(hosts, name, lock):
    with open(hosts[0] / "db", "wb"), open(hosts[0] / name, "wb") as file, open(hosts[0] / name, "wb") as other:
        lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        with pytest.raises(BlockingIOError):
            fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)


@pytest.mark.parametrize("take, release", [(lambda lock: lock.touch(exist_ok=False), Path.unlink), (Path.mkdir, Path.rmdir)])
def test_a_lock_file_shows_the_names_that_its_last_holder_left(hosts, take, release):
    (hosts[0] / "current").mkdir()
    (hosts[0] / "current/0").touch()
    for turn, host in zip(range(20), itertools.cycle(hosts)):
        take(host / "lock")
        # No open, which would verify its own name.
        assert (host / f"current/{turn}").exists() and not (host / f"current/{turn - 2}").exists()
        (host / "next").mkdir()
        (host / f"next/{turn + 1}").touch()
        (host / "current").rename(host / f"old-{turn}")
        (host / "next").rename(host / "current")
        assert (host / f"current/{turn + 1}").exists()
        release(host / "lock")


def test_only_another_hosts_change_expires_names(hosts):
    def lookups_after_a_change(name):
        (hosts[1] / name).mkdir()
        before = json.loads(os.getxattr(hosts[1], "system.atoll.statistics"))["requests"]["lookup"]["requests"]
        (hosts[1] / "work").stat()
        return json.loads(os.getxattr(hosts[1], "system.atoll.statistics"))["requests"]["lookup"]["requests"] - before

    (hosts[1] / "work").mkdir()
    with contextlib.chdir(hosts[1] / "work"):
        assert lookups_after_a_change("first") == 0
        (hosts[0] / "theirs").mkdir()
        assert lookups_after_a_change("second") == 1
        assert Path.cwd() == hosts[1] / "work"


def test_threads_of_two_hosts_change_one_directory(hosts):
    """Their permission checks hold the directory's lock, which the expiry of its names needs."""

    def work(host, worker):
        for number in range(scaled(quick=15, long=500)):
            (host / f"{worker}-{number}.tmp").touch()
            (host / f"{worker}-{number}.tmp").rename(host / f"{worker}-{number}")

    together(*(functools.partial(work, hosts[worker % 2], worker) for worker in range(8)))
    assert len(os.listdir(hosts[1])) == 8 * scaled(quick=15, long=500)
