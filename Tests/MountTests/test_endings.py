"""What a program synced on a volume outlives the mount process and its node. A mount with nothing staged always ends."""

import contextlib
import json
import os
import random
import shutil
import signal
import stat
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from descriptors import assert_all, identify, opened_files
from mounts import HOME, LOCAL, LOCAL_NODE, MANUAL, MIB, THIRD, bearer, files_in, is_mounted, run, sync


@pytest.fixture(autouse=True)
def records(cluster, tmp_path, monkeypatch):
    """Keeps the journals of these tests from the machine's. Depends on `cluster`, which removes the ATOLL_ variables."""
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    return tmp_path / "records"


def write_synced(path, content):
    with open(path, "wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file)
    return {path.name: content}


def rename_synced(point):
    """Syncs a subdirectory, because an fsync of the mount point would commit."""
    (point / "directory").mkdir()
    write_synced(point / "directory/draft", b"renamed")
    (point / "directory/draft").rename(point / "directory/final")
    sync(point / "directory")
    return {"directory/final": b"renamed"}


#: Each makes a synced change in a mount, and returns the files that it adds.
CHANGES = {
    "small": lambda point: write_synced(point / "small", b"synced"),
    "large": lambda point: write_synced(point / "large", random.randbytes(5 * MIB + 1)),
    "rename": rename_synced,
}


def kill(process):
    process.kill()
    process.wait()


def message(result, point):
    """The output of a command without the mount point, whose path has words of the test's name."""
    return (result.stdout + result.stderr).replace(str(point), "")


def assert_files(found, expected):
    assert {name: identify(content, expected=expected.get(name)) for name, content in found.items()} == dict.fromkeys(expected, "expected")


def test_sigterm_loses_no_synced_append(volume, faults):
    point, process = volume.mount_in_foreground(*MANUAL)
    # The last commit then lasts long enough for many appends.
    for region in (HOME, THIRD):
        faults.slow(LOCAL, region, 30)
    synced, deadline = {f"log{number}": b"" for number in range(4)}, time.monotonic() + 60

    def append(name):
        with opened_files() as open_file, contextlib.suppress(OSError):
            log = open_file(point / name, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
            while time.monotonic() < deadline:
                line = b"%d\n" % len(synced[name])
                os.write(log, line)
                os.fsync(log)
                synced[name] += line

    with ThreadPoolExecutor(len(synced)) as pool:
        appends = pool.map(append, list(synced))
        wait_for(lambda: all(len(content) > 20 for content in synced.values()))
        process.terminate()
        list(appends)
    assert time.monotonic() < deadline, "the mount kept accepting writes"
    assert process.wait(60) == 0
    published = volume.published()
    assert_all({name: identify(published[name][: len(content)], synced=content) for name, content in synced.items()}, "synced")


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.long(change=["small", "rename"])
def test_a_mount_recovers_synced_changes_after_a_kill_and_a_restart(cluster, volume, faults, change):
    first = volume.put({"kept": b"kept"})
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = {"kept": b"kept", **CHANGES[change](point)}
    kill(process)
    faults.restart_node()
    volume.mount(*MANUAL, point=point)
    assert_files(files_in(point), expected)
    assert volume.versions()[-1] == first
    cluster.cli("unmount", point)
    assert volume.versions()[-1] == first + 1
    assert_files(volume.published(), expected)


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("node", ["restarted", "running"])
@pytest.mark.long(change=["small", "large"])
@pytest.mark.long(node="running")
def test_unmount_publishes_synced_changes_once_after_a_kill(cluster, volume, faults, node, change):
    """A node that kept running has the changes too, in the session of the killed mount."""
    first = volume.put({"kept": b"kept"})
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = {"kept": b"kept", **CHANGES[change](point)}
    kill(process)
    if node == "restarted":
        faults.restart_node()
    cluster.cli("unmount", point)
    assert not is_mounted(point)
    assert_files(volume.published(), expected)

    cluster.cli("unmount", point, check=False)
    cluster.cli("unmount", volume.mount(*MANUAL, point=point))
    assert volume.versions()[-1] == first + 1
    assert volume.handle.conflicts() == []


@pytest.mark.parametrize("node", [pytest.param("restarted", marks=pytest.mark.long), "running"])
def test_a_read_only_mount_in_between_warns_and_its_unmount_publishes(cluster, volume, faults, node):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    kill(process)
    if node == "restarted":
        faults.restart_node()
    result = cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL, "--read-only")
    assert files_in(point) == volume.published() == {}
    cluster.cli("unmount", point)
    assert volume.published() == expected
    assert "uncommitted" in message(result, point)


def test_unmount_reports_unsynced_changes_that_were_lost_with_the_node(cluster, volume, faults):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    (point / "unsynced").write_bytes(b"unsynced")
    # This sends the mount's queued changes to the node.
    cluster.cli("volume", "status", point)
    kill(process)
    faults.restart_node()
    result = cluster.cli("unmount", point, check=False)
    published = volume.published()
    assert published.items() >= expected.items()
    # The journal may have more than was synced.
    if published.get("unsynced") == b"unsynced":
        assert result.returncode == 0, result.stderr
    else:
        assert result.returncode == 1 and "lost" in message(result, point), result


@pytest.mark.long
def test_doctor_names_a_journal_until_it_is_published(cluster, volume):
    def diagnosis():
        result = cluster.cli("doctor", check=False)
        return result.stdout + result.stderr

    first = volume.put({"kept": b"kept"})
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = {"kept": b"kept", **CHANGES["small"](point)}
    kill(process)
    # Only the journal is left to report, and no stale mount.
    run("fusermount3", "-uz", point)
    assert str(point) in diagnosis()
    cluster.cli("unmount", point)
    assert (volume.published(), volume.versions()[-1]) == (expected, first + 1)
    assert str(point) not in diagnosis()


def test_journals_are_in_a_private_directory_among_the_records(volume, records):
    CHANGES["small"](volume.mount(*MANUAL))
    journals = records / "journals"
    assert stat.S_IMODE(journals.stat().st_mode) == 0o700
    assert any(files_in(journals).values())


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("history", ["unchanged", "committed"])
@pytest.mark.parametrize("event", ["token-revoked", "node-down", "killed-and-restarted"])
@pytest.mark.long(history="unchanged")
@pytest.mark.long(event="killed-and-restarted")
def test_a_mount_with_nothing_staged_ends_at_once(cluster, volume, faults, tmp_path, event, history):
    token = volume.api("POST", "/tokens", json={"scopes": [{"filesystem": volume.id, "write": True}]}).json()
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text(token["token"])

    def is_accepted():
        return volume.nodes[LOCAL_NODE].http.get("/login", headers=bearer(token["token"])).is_success

    wait_for(is_accepted)
    point, process = volume.mount_in_foreground(*MANUAL, "--token-file", tmp_path / "token")
    assert os.listdir(point) == []
    if history == "committed":
        CHANGES["small"](point)
        sync(point)
    versions = volume.versions()

    if event == "token-revoked":
        volume.api("DELETE", f"/tokens/{token['id']}")
        wait_for(lambda: not is_accepted())
        # The node would close the mount's connection within 10 s. A restart is faster.
        faults.restart_node()
    elif event == "node-down":
        faults.kill_node()
    else:
        kill(process)
        faults.restart_node()
    began = time.monotonic()
    cluster.cli("unmount", point)
    # A final commit would be retried for 60 s.
    assert time.monotonic() - began < 20
    assert not is_mounted(point)
    assert event == "killed-and-restarted" or process.wait(20) == 0
    assert volume.versions() == versions


@pytest.mark.long
def test_a_mount_is_refused_while_its_predecessor_still_commits(cluster, volume, faults, records):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    faults.isolate(LOCAL)
    process.terminate()
    wait_for(lambda: any('"finishing"' in record.read_text() for record in records.glob("*.json")))
    result = cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL, check=False)
    assert result.returncode == 1 and "still committing" in message(result, point)
    kill(process)
    faults.clear()
    assert files_in(volume.mount(point=point)) == expected


def test_unmount_says_that_the_mount_process_is_stopped(volume):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    process.send_signal(signal.SIGSTOP)
    with subprocess.Popen([os.environ["ATOLL_BINARY"], "unmount", point], stderr=subprocess.PIPE, text=True) as unmount:
        try:
            assert f"kill -CONT {process.pid}" in unmount.stderr.readline()
        finally:
            process.send_signal(signal.SIGCONT)
        assert unmount.wait() == 0, unmount.stderr.read()
    assert volume.published() == expected


@pytest.mark.long
def test_an_unmount_that_failed_in_an_outage_can_be_repeated(cluster, volume, faults):
    point = volume.mount(*MANUAL)
    expected = CHANGES["small"](point)
    faults.kill_node()
    assert cluster.cli("unmount", point, check=False).returncode == 1
    assert volume.published() == {}
    faults.clear()
    cluster.cli("unmount", point)
    assert volume.published() == expected


@pytest.mark.long
@pytest.mark.parametrize("role", ["replicated", pytest.param("on_demand", marks=pytest.mark.long)])
def test_the_changes_of_a_mount_in_an_excluded_region_are_recovered_through_another(cluster, create, role):
    volume = create("volume", *(["--replicate-to", HOME, "--on-demand", LOCAL] if role == "on_demand" else []))
    point = volume.mount(*MANUAL)
    expected = CHANGES["small"](point) | CHANGES["large"](point)
    cluster.cli("volume", "regions", volume.name, "--replicate-to", HOME, "--on-demand", "none", "--wait")
    wait_for(lambda: cluster.cli("volume", "ls", volume.name, "--region", LOCAL, check=False).returncode)
    assert cluster.cli("unmount", point, check=False).returncode == 1
    assert "through one of its regions" in cluster.cli("unmount", point, check=False).stderr
    cluster.cli("unmount", volume.mount(*MANUAL, point=point, region=HOME))
    assert_files(volume.published(), expected)


def test_the_journal_of_a_destroyed_volume_is_reported_once(cluster, volume, records):
    point, process = volume.mount_in_foreground(*MANUAL)
    CHANGES["small"](point)
    kill(process)
    cluster.cli("volume", "delete", volume.name, "--permanent", "--yes")
    wait_for(lambda: cluster.cli("volume", "ls", volume.name, "--region", LOCAL, check=False).returncode)
    result = cluster.cli("unmount", point, check=False)
    assert result.returncode == 1 and "has been deleted" in message(result, point)
    assert list((records / "journals").iterdir()) == []


def test_a_mount_names_the_journal_of_a_mount_point_that_has_moved(cluster, volume, tmp_path):
    volume.directory = tmp_path / "old"
    volume.directory.mkdir()
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    volume.points[-1] = point.parent.rename(tmp_path / "new") / point.name
    kill(process)
    assert f"atoll unmount {point}" in cluster.cli("mount", f"volume/{volume.name}", volume.points[-1]).stderr
    cluster.cli("unmount", f"{point.parent}/./{point.name}/")
    assert volume.published() == expected


def test_fsync_fails_after_the_journal_has_been_deleted(volume, records):
    point = volume.mount(*MANUAL)
    [log] = records.rglob("log")
    shutil.rmtree(log.parent)
    with pytest.raises(OSError):
        CHANGES["small"](point)
    sync(point)
    assert volume.published() == {"small": b"synced"}


def test_a_mount_says_why_it_has_no_journal(cluster, volume, tmp_path, monkeypatch):
    for name in ("point", "shared"):
        (tmp_path / name).mkdir()
    (tmp_path / "shared").chmod(0o777)
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "shared"))
    result = cluster.cli("run", "--mount", f"volume/{volume.name}:{tmp_path / 'point'}", "--", "true")
    assert "may write to it" in result.stderr


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(("name", "size"), [("log", 0), ("log", 24), ("mount.json", 5)])
@pytest.mark.long(size=24)
def test_a_damaged_journal_is_reported_and_kept(cluster, volume, faults, records, name, size):
    point, process = volume.mount_in_foreground(*MANUAL)
    CHANGES["small"](point)
    kill(process)
    faults.restart_node()
    (journal,) = (records / "journals").iterdir()
    os.truncate(journal / name, size)
    result = cluster.cli("unmount", point, check=False)
    assert result.returncode == 1 and "to recover the staged changes" not in result.stderr
    assert journal.name in "".join(cluster.cli("doctor", check=False).stdout.split())
    assert (journal / "spool").exists()
    shutil.rmtree(records)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to mount a small disk")
def test_a_mount_syncs_and_commits_more_than_its_journal_disk_holds(cluster, volume, tmp_path, monkeypatch):
    disk = tmp_path / "disk"
    disk.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=2m,mode=700", "journals", disk)
    try:
        monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(disk))
        point, expected = volume.mount(*MANUAL), {}
        for number in range(3):
            expected |= write_synced(point / f"file{number}", random.randbytes(3 * MIB))
        with contextlib.suppress(OSError):
            (disk / "ballast").write_bytes(bytes(2 * MIB))
        (point / "last").write_bytes(b"last")
        cluster.cli("unmount", point)
        assert_files(volume.published(), expected | {"last": b"last"})
    finally:
        run("umount", "--lazy", disk)


@pytest.mark.long
def test_the_first_unmount_after_an_outage_commits_what_the_mount_could_not(cluster, volume, faults):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    faults.kill_node()
    process.terminate()
    assert process.wait(120) == 1
    faults.clear()
    cluster.cli("unmount", point)
    assert volume.published() == expected


def test_unmount_does_not_wait_for_an_ended_mount_that_had_its_device_number(cluster, create, records):
    """The kernel gives a new mount the lowest free number. The record is edited, because other tests also mount."""
    other, volume = create("volume"), create("volume")
    earlier, stopped = other.mount_in_foreground(*MANUAL)
    wait_for(lambda: list(records.glob("*.json")))
    [record] = records.glob("*.json")
    stopped.send_signal(signal.SIGSTOP)
    try:
        run("fusermount3", "-uz", earlier)
        point, process = volume.mount_in_foreground(*MANUAL)
        expected = CHANGES["small"](point)
        device = os.stat(point).st_dev
        record.write_text(json.dumps(json.loads(record.read_text()) | {"device": f"{os.major(device)}:{os.minor(device)}"}))
        kill(process)
        subprocess.run([cluster.program, "unmount", point], env=cluster.variables, check=True, timeout=60)
    finally:
        stopped.send_signal(signal.SIGCONT)
    assert volume.published() == expected


@pytest.mark.long
def test_unmount_lets_a_mount_that_had_a_sigterm_finish(cluster, volume, faults, records):
    point, process = volume.mount_in_foreground(*MANUAL)
    expected = CHANGES["small"](point)
    faults.isolate(LOCAL)
    process.terminate()
    wait_for(lambda: any('"finishing"' in record.read_text() for record in records.glob("*.json")))
    with subprocess.Popen([cluster.program, "unmount", point], env=cluster.variables, stderr=subprocess.PIPE, text=True) as unmount:
        assert "flushes writes" in unmount.stderr.readline()
        faults.clear()
        assert unmount.wait() == 0 and process.wait() == 0
    assert volume.published() == expected
