"""A service moves to another host, and the first one returns. Its old changes never replace newer ones."""

import contextlib
import errno
import json
import os
import signal
import sqlite3
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from clusters import wait_for
from mounts import EVERY_SECOND, HOME, LOCAL, MANUAL, assert_read_only, assert_refused, files_in, run, sync

EXCLUSIVE = ("--exclusive", *MANUAL)
COMMITTED = {"app/data": b"first", "app/log": b"first", "other/file": b"first"}
OLD = COMMITTED | {"app/log": b"old"}
NEWER = COMMITTED | {"app/data": b"newer"}


@pytest.fixture(autouse=True)
def records(cluster, tmp_path, monkeypatch):
    """Depends on `cluster`, which removes the ATOLL_ variables."""
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    return tmp_path / "records"


def write_synced(path, content):
    with open(path, "wb", 0) as file:
        file.write(content)
        os.fsync(file)


def with_old_change(volume, *options):
    volume.put(COMMITTED)
    point, process = volume.mount_in_foreground(*options)
    write_synced(point / "app/log", b"old")
    return point, process


def crashed(volume, *options):
    point, process = with_old_change(volume, *options)
    process.kill()
    process.wait()
    return point


def conflicts(volume):
    return json.loads(volume.cluster.cli("volume", "conflicts", volume.name, "--json").stdout)["conflicts"]


def assert_set_aside(volume, files):
    [conflict] = conflicts(volume)
    assert conflict["set_aside"] and volume.published(conflict["losing_version"]) == files
    return conflict


def write_as_successor(volume):
    successor = volume.mount(*EXCLUSIVE, "--take-over", region=HOME)
    (successor / "app/data").write_bytes(b"newer")
    volume.cluster.cli("unmount", successor)


@pytest.mark.parametrize("command", ["mount", "unmount", "run"])
@pytest.mark.parametrize("node", ["running", pytest.param("restarted", marks=pytest.mark.long)])
def test_recovery_sets_aside_what_is_older_than_its_directory(cluster, volume, faults, node, command):
    point = crashed(volume, *MANUAL)
    if node == "restarted":
        faults.restart_node()
    volume.put({"app/data": b"newer"})
    if command == "unmount":
        result = cluster.cli("unmount", point, check=False)
        assert result.returncode == 1
    elif command == "mount":
        result = cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL)
        assert files_in(point) == NEWER
        cluster.cli("unmount", point)
    else:
        run("fusermount3", "-uz", point)
        result = cluster.cli("run", "--mount", f"volume/{volume.name}:{point}", "--", "cat", point / "app/data", point / "app/log")
        assert result.stdout == "newerfirst"
    assert "set aside" in result.stderr and "atoll volume conflicts" in result.stderr
    assert volume.published() == NEWER
    assert assert_set_aside(volume, OLD)["path"] == "/app"


@pytest.mark.parametrize("choice", ["--apply", "--resolve"])
@pytest.mark.long
def test_doctor_names_them_until_they_are_applied_or_discarded(cluster, volume, choice):
    def is_named():
        return f"conflicts{volume.name}`" in "".join(cluster.cli("doctor", check=False).stdout.split())

    point = crashed(volume, *MANUAL)
    volume.put({"app/data": b"newer"})
    cluster.cli("unmount", point, check=False)
    conflict = assert_set_aside(volume, OLD)
    assert is_named()
    cluster.cli("volume", "conflicts", volume.name, choice, conflict["index"])
    assert volume.published() == (NEWER | {"app/log": b"old"} if choice == "--apply" else NEWER)
    assert conflicts(volume) == [] and not is_named()


def test_recovery_beside_newer_work_shows_both(cluster, volume):
    point = crashed(volume, *MANUAL)
    volume.put({"other/file": b"newer"})
    assert "recovered" in cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL).stderr
    assert files_in(point) == volume.published() == OLD | {"other/file": b"newer"}
    assert conflicts(volume) == []


@pytest.mark.long
def test_recovered_changes_that_are_overtaken_before_their_commit_are_set_aside(cluster, volume):
    point = volume.mount(*MANUAL, point=crashed(volume, *MANUAL))
    assert files_in(point) == OLD
    volume.put({"app/data": b"newer"})
    assert_refused(cluster.cli("volume", "commit", point, check=False), "set aside")
    assert_read_only(point)
    cluster.cli("volume", "reload", point)
    assert files_in(point) == NEWER
    (point / "later").write_bytes(b"later")
    cluster.cli("unmount", point)
    assert volume.published() == NEWER | {"later": b"later"}
    assert_set_aside(volume, OLD)


@pytest.mark.long
def test_a_cut_off_region_does_not_show_changes_that_may_be_outdated(cluster, volume, faults):
    point = crashed(volume, *MANUAL)
    faults.isolate(LOCAL)
    assert_refused(cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL, check=False), "cannot be recovered now")
    faults.clear()
    assert files_in(volume.mount(point=point)) == OLD


@pytest.mark.parametrize("mode", ["wal", "delete", "truncate", "persist"])
@pytest.mark.long
def test_sqlite_keeps_the_rows_of_its_second_host(cluster, volume, mode):
    def connect(point):
        database = sqlite3.connect(point / "app/db", isolation_level=None)
        database.executescript(f"pragma journal_mode={mode}; create table if not exists t(host, body)")
        return database

    def add(database, host, rows):
        numbers = "with n(i) as (values(1) union select i + 1 from n limit ?)"
        database.execute(f"{numbers} insert into t select ?, randomblob(200) from n", (rows, host))

    volume.put({"app/.keep": b""})
    first, process = volume.mount_in_foreground(*MANUAL)
    database = connect(first)
    add(database, "first", 500)
    sync(first)
    add(database, "first", 5)
    process.kill()
    process.wait()
    with contextlib.suppress(sqlite3.Error):
        database.close()
    second = volume.mount(region=HOME)
    with contextlib.closing(connect(second)) as database:
        add(database, "second", 500)
    cluster.cli("unmount", second)
    with contextlib.closing(connect(volume.mount(point=first))) as database:
        assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
        assert dict(database.execute("select host, count(*) from t group by host")) == {"first": 500, "second": 500}
    assert len(conflicts(volume)) == 1


@pytest.mark.long
def test_an_exclusive_mount_refuses_other_writers_by_name(cluster, volume, tmp_path):
    version = volume.put(COMMITTED)
    earlier = volume.mount(*MANUAL, region=HOME)
    point = volume.mount(*EXCLUSIVE, "--client-name", "db-1")
    spare, source = tmp_path / "spare", f"volume/{volume.name}"
    spare.mkdir()
    for command in [
        ("mount", source, spare),
        ("mount", source, spare, "--exclusive"),
        ("run", "--mount", f"{source}:{spare}", "--", "true"),
        ("volume", "put", volume.name, __file__, "/new"),
        ("volume", "rm", volume.name, "/app/data"),
        ("volume", "rollback", volume.name, version - 1, "--yes"),
    ]:
        assert_refused(cluster.cli(*command, check=False), "db-1")
    with pytest.raises(atoll.exception.Error, match="db-1"):
        volume.put({"new": b"new"})
    assert_read_only(earlier)
    assert "db-1" in cluster.cli("volume", "status", volume.name).stdout

    (point / "app/data").write_bytes(b"newer")
    cluster.cli("volume", "commit", point)
    volume.tag("stable")
    assert files_in(volume.mount("--read-only", region=HOME)) == NEWER
    cluster.cli("unmount", point)
    volume.put({"new": b"new"})


@pytest.mark.parametrize("arguments", [("nfs/x", "--exclusive"), ("volume/x", "--exclusive", "--read-only"), ("volume/x", "--take-over")])
def test_the_options_are_not_ignored(cluster, tmp_path, arguments):
    assert_refused(cluster.cli("mount", *arguments, tmp_path, check=False), "--exclusive")


@pytest.mark.long
def test_an_exclusive_mount_keeps_writing_after_a_failover(cluster, volume, faults):
    point, _ = with_old_change(volume, *EXCLUSIVE)
    faults.restart_node()
    write_synced(point / "app/data", b"newer")
    cluster.cli("unmount", point)
    assert volume.published() == OLD | {"app/data": b"newer"} and conflicts(volume) == []


@pytest.mark.parametrize("command", ["mount", "unmount"])
@pytest.mark.parametrize("node", ["running", pytest.param("restarted", marks=pytest.mark.long)])
def test_a_crashed_exclusive_mount_is_recovered_in_place(cluster, volume, faults, node, command):
    point = crashed(volume, *EXCLUSIVE)
    if node == "restarted":
        faults.restart_node()
    if command == "mount":
        assert files_in(volume.mount(*EXCLUSIVE, point=point)) == OLD
    cluster.cli("unmount", point)
    assert volume.published() == OLD
    volume.put({"new": b"new"})


def take_over(volume, point):
    """Returns what the command has printed, and its report in JSON."""
    point.mkdir()
    volume.points.append(point)
    result = volume.cluster.cli("mount", f"volume/{volume.name}", point, "--region", HOME, *EXCLUSIVE, "--take-over")
    return result.stderr, json.loads(volume.cluster.cli("volume", "status", point, "--json").stdout)["session"]["writer"]["takeover"]


@pytest.mark.parametrize(("former", "mode"), [("dead", "delete"), ("running", "wal")])
def test_a_standby_has_every_row_that_sqlite_acknowledged(cluster, volume, tmp_path, former, mode):
    point, process = volume.mount_in_foreground(*EXCLUSIVE, "--client-name", "db-1")
    database = sqlite3.connect(point / "db", isolation_level=None)
    database.executescript(f"pragma journal_mode={mode}; pragma synchronous=extra; create table t(id)")
    for row in range(20):
        database.execute("insert into t values(?)", (row,))
    if former == "dead":
        process.kill()
        process.wait()
    said, report = take_over(volume, tmp_path / "standby")
    # Both mounts share this machine, so the standby may also warn of the dead one's journal.
    lines = [line for line in said.splitlines() if "earlier mount" not in line]
    assert lines == ["took over from db-1, with everything that it had synced"]
    assert report["from"] == "db-1" and report["complete"]
    with contextlib.closing(database), pytest.raises(sqlite3.OperationalError):
        database.execute("insert into t values(20)")
    with contextlib.closing(sqlite3.connect(tmp_path / "standby/db")) as standby:
        assert standby.execute("select count(*) from t").fetchone() == (20,)


def test_a_writer_that_was_taken_over_while_it_hung_is_fenced(cluster, volume):
    point, process = with_old_change(volume, *EXCLUSIVE)
    process.send_signal(signal.SIGSTOP)
    try:
        write_as_successor(volume)
    finally:
        process.send_signal(signal.SIGCONT)
    cluster.cli("volume", "ls", volume.name, "--region", LOCAL)
    assert_read_only(point)
    cluster.cli("unmount", point)
    assert volume.published() == OLD | {"app/data": b"newer"} and conflicts(volume) == []
    cluster.cli("unmount", volume.mount(*EXCLUSIVE, point=point))


@pytest.mark.long
def test_a_writer_that_was_taken_over_while_it_was_cut_off_is_fenced(cluster, volume, faults, tmp_path):
    volume.put(COMMITTED)
    point = volume.mount("--exclusive", *EVERY_SECOND)
    assert files_in(point) == COMMITTED
    write_synced(point / "app/log", b"first")
    faults.isolate(LOCAL)
    with open(point / "app/log", "wb", 0) as log, ThreadPoolExecutor() as pool:
        log.write(b"old")
        said, report = take_over(volume, tmp_path / "standby")
        assert "may be missing" in said and not report["complete"] and "unreachable" in report["cause"]
        (tmp_path / "standby/app/data").write_bytes(b"newer")
        cluster.cli("unmount", tmp_path / "standby")
        waiting = pool.submit(os.fsync, log)
        faults.clear()
        assert waiting.exception(timeout=120).errno == errno.EROFS
        wait_for(lambda: conflicts(volume), timeout=120)
        with pytest.raises(OSError) as raised:
            log.write(b"later")
            os.fsync(log)
        assert raised.value.errno == errno.EROFS
        with contextlib.suppress(OSError):
            log.close()
    assert_refused(cluster.cli("unmount", point, check=False), "set aside")
    assert volume.published() == NEWER
    assert_set_aside(volume, OLD)


@pytest.mark.parametrize("command", ["mount", pytest.param("unmount", marks=pytest.mark.long)])
@pytest.mark.long
def test_a_claim_that_an_outage_kept_from_being_released_needs_no_takeover(cluster, volume, faults, command):
    point = volume.mount(*EXCLUSIVE)
    faults.kill_node()
    assert_refused(cluster.cli("unmount", point, check=False), "still the exclusive writer")
    faults.clear()
    if command == "mount":
        volume.mount(*EXCLUSIVE, point=point)
    cluster.cli("unmount", point)
    volume.put({"new": b"new"})
