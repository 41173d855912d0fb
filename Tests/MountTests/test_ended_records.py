"""The record of a killed mount stays until its changes are recovered or reported, whatever is mounted at its path next."""

import contextlib
import hashlib
import json
import mmap
import os
import random
import shutil
import subprocess
from signal import SIGKILL, SIGTERM

import pytest

from clusters import wait_for
from mounts import LOCAL, MANUAL, MIB, files_in, is_mounted, prepared, run


@pytest.fixture(autouse=True)
def records(cluster, tmp_path, monkeypatch):
    """Depends on `cluster`, which removes the ATOLL_ variables."""
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "journals"))
    return tmp_path / "records"


@pytest.fixture
def no_journals(records, tmp_path):
    (tmp_path / "journals").touch()


def kill_mount(volume, records):
    point = volume.mount(*MANUAL)
    (point / "file").write_text("synced\n")
    run("sync", point / "file")
    [record] = [json.loads(path.read_text()) for path in records.glob("*.json")]
    run("kill", "-9", record["owner"]["pid"])
    return point


def kill_run(volume, records):
    point = volume.directory / "point"
    point.mkdir()
    volume.points.append(point)
    script = f"echo synced > {point}/file && sync {point}/file && echo done && read line"
    arguments = ["run", "--mount", f"volume/{volume.name}:{point}", "--region", LOCAL, "--", "sh", "-c", script]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([volume.cluster.program, *arguments], env=volume.cluster.variables, **pipes) as process:
        assert process.stdout.readline() == b"done\n"
        process.kill()
    return point


def mount_another(cluster, volume, create, point, kind):
    source = volume if kind == "read-only" else create(kind)
    return cluster.cli("mount", f"{source.kind}/{source.name}", point, *(["--read-only"] if source is volume else []))


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("kill, kind", [(kill_mount, "read-only"), (kill_mount, "volume"), (kill_mount, "nfs"), (kill_run, "read-only")])
def test_changes_without_a_journal_outlast_another_mount(cluster, volume, create, records, no_journals, kill, kind):
    point = kill(volume, records)
    assert "may have left uncommitted changes" in mount_another(cluster, volume, create, point, kind).stderr
    cluster.cli("unmount", point)
    assert volume.published() == {"file": b"synced\n"}
    assert list(records.rglob("*.json")) == []


def test_unmount_publishes_a_run_without_a_journal(cluster, volume, records, no_journals):
    cluster.cli("unmount", kill_run(volume, records))
    assert volume.published() == {"file": b"synced\n"}


def test_a_lazily_unmounted_mount_keeps_its_record(cluster, volume, records, no_journals):
    point, process = volume.mount_in_foreground(*MANUAL)
    wait_for(lambda: list(records.glob("*.json")))
    with contextlib.suppress(OSError), open(point / "file", "wb", 0) as file:
        file.write(b"synced\n")
        run("sync", point / "file")
        run("umount", "--lazy", point)
        volume.mount("--read-only", point=point)
        process.kill()
        process.wait()
    cluster.cli("unmount", point)
    assert volume.published() == {"file": b"synced\n"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("kill, kind", [(kill_mount, "read-only"), (kill_mount, "nfs"), (kill_run, "volume")])
def test_any_mount_reports_a_missing_journal_once(cluster, volume, create, records, tmp_path, kill, kind):
    point = kill(volume, records)
    shutil.rmtree(tmp_path / "journals")
    assert "is missing" in mount_another(cluster, volume, create, point, kind).stderr
    assert cluster.cli("unmount", point).stderr == ""


@pytest.mark.parametrize("recovery", ["mount", "unmount"])
def test_a_recovered_run_is_not_reported(cluster, volume, records, recovery):
    point = kill_run(volume, records)
    if recovery == "mount":
        volume.mount(point=point)
    cluster.cli("unmount", point)
    assert volume.published() == {"file": b"synced\n"}
    assert list(records.iterdir()) == []


def test_a_journal_in_another_directory_outlasts_another_mount(cluster, volume, records, tmp_path, monkeypatch):
    point = kill_mount(volume, records)
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "elsewhere"))
    volume.mount("--read-only", point=point)
    cluster.cli("unmount", point)
    assert volume.published() == {"file": b"synced\n"}


def lose_with_node(cluster, volume, point, faults):
    # More than the 128 MiB that the journal holds in memory.
    (point / "file").write_bytes(random.randbytes(MIB) * 136)
    faults.restart_node()
    assert files_in(point) == {"file": b"old"}


def lose_mapped_stores(cluster, volume, point, faults):
    with prepared(cluster, f"volume reload {point}") as reload, contextlib.suppress(OSError), open(point / "file", "r+b", 0) as file:
        mapping = mmap.mmap(file.fileno(), 0)
        file.close()
        volume.put({"file": b"newer"})
        reload()
        mapping[:3] = b"own"
        mapping.close()


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize(
    "lose, ending, recovery",
    [
        (lose_mapped_stores, SIGKILL, "unmount"),
        (lose_mapped_stores, SIGKILL, "mount"),
        (lose_mapped_stores, SIGTERM, "mount"),
        (lose_with_node, SIGKILL, "unmount"),
    ],
)
def test_a_recovery_reports_a_loss_that_the_mount_had_not(cluster, volume, records, faults, lose, ending, recovery):
    volume.put({"file": b"old"})
    point, process = volume.mount_in_foreground(*MANUAL, "--spool-size", 0)
    lose(cluster, volume, point, faults)
    wait_for(lambda: any('"loss"' in path.read_text() for path in records.glob("*.json")))
    process.send_signal(ending)
    process.wait()
    if recovery == "mount":
        assert "warning: the previous mount here" in cluster.cli("mount", f"volume/{volume.name}", point, "--region", LOCAL).stderr
    else:
        result = cluster.cli("unmount", point, check=False)
        assert result.returncode == 1 and "had lost changes" in result.stderr, result


def test_a_signal_ends_a_mount_that_is_still_reading_records(create, records):
    """A FIFO among the records holds the mount there, while it already serves programs."""
    share = create("nfs")
    point = share.directory / f"{share.name}-0"
    records.mkdir(mode=0o700)
    fifo = records / (hashlib.sha256(bytes(point)).hexdigest()[:32] + "-0-0.json")
    os.mkfifo(fifo)
    _, process = share.mount_in_foreground()
    (point / "file").write_bytes(b"written")
    with open(fifo, "wb"):
        process.send_signal(SIGTERM)
        fifo.unlink()
    assert process.wait(30) == 0 and not is_mounted(point)
    assert share.published() == {"file": b"written"}


def test_a_signal_ends_a_mount_that_has_just_appeared(cluster, volume, tmp_path):
    point = tmp_path / "early"
    point.mkdir()
    command = [cluster.program, "mount", f"volume/{volume.name}", point, "--region", LOCAL, "--foreground"]
    for _ in range(6):
        with subprocess.Popen(command, env=cluster.variables) as process:
            try:
                while not is_mounted(point) and process.poll() is None:
                    pass
                process.send_signal(SIGTERM)
                assert process.wait(60) == 0 and not is_mounted(point)
            finally:
                process.kill()
                subprocess.run(["umount", "--lazy", point], capture_output=True, check=False)
