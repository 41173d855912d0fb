"""Recovery of a killed mount in combination with garbage collection, a full disk, and pages that the kernel is writing."""

import contextlib
import json
import os
import random
import shutil
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from clusters import wait_for
from mounts import HOME, LOCAL, LOCAL_NODE, MANUAL, MIB, THIRD, run, sync

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

DIRTY_PAGES = """
import mmap, sys
with open(sys.argv[1], "r+b") as file:
    pages = mmap.mmap(file.fileno(), 0)
    pages.read()
    print("mapped", flush=True)
    sys.stdin.readline()
    pages[::8192] = b"x" * (len(pages) // 8192)
    print("dirty", flush=True)
    sys.stdin.readline()
"""


@pytest.fixture(autouse=True)
def records(cluster, tmp_path, monkeypatch):
    """Depends on `cluster`, which removes the ATOLL_ variables."""
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    return tmp_path / "records"


def write_synced(path, content):
    with open(path, "wb", 0) as file:
        file.write(content)
        os.fsync(file)


def kill_with_session(volume, records):
    """Kills the only mount and ends its session. A restart of its node would do that too, but makes `gc` wait for a minute."""
    [record] = [json.loads(path.read_text()) for path in records.glob("*.json")]
    run("kill", "-9", record["owner"]["pid"])
    volume.nodes[LOCAL_NODE]("DELETE", f"/sessions/{record['session']}")


@pytest.mark.long
@pytest.mark.parametrize("regions", [(), pytest.param(("--replicate-to", HOME, "--on-demand", LOCAL), marks=pytest.mark.long)])
def test_gc_keeps_the_content_of_a_recovered_journal(cluster, create, records, regions):
    volume, content = create("volume", *regions), random.randbytes(3 * MIB)
    point = volume.mount(*MANUAL)
    write_synced(point / "file", content)
    kill_with_session(volume, records)
    volume.mount(*MANUAL, point=point)
    kill_with_session(volume, records)
    # Until then, `gc` keeps the grace period on a node that another test has restarted.
    wait_for(lambda: "grace" not in "".join(cluster.cli("gc").stdout + cluster.cli("gc").stderr), timeout=120)
    cluster.cli("unmount", point)
    assert volume.published() == {"file": content}


@needs_root
@pytest.mark.long
def test_a_commit_is_not_repeated_when_the_journal_disk_was_full(cluster, volume, faults, tmp_path, monkeypatch):
    disk = tmp_path / "disk"
    disk.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=4m,mode=700", "journals", disk)
    try:
        monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(disk))
        point, process = volume.mount_in_foreground(*MANUAL)
        write_synced(point / "file", b"old")
        (point / "unsynced").write_bytes(bytes(MIB))
        with contextlib.suppress(OSError):
            (disk / "ballast").write_bytes(bytes(4 * MIB))
        for region in (HOME, THIRD):
            faults.slow(LOCAL, region, 1500)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(sync, point)
            wait_for(lambda: volume.versions()[-1] > 0)
            process.kill()
        faults.restart_node()
        (disk / "ballast").unlink()
        volume.put({"file": b"new"})
        cluster.cli("unmount", point, check=False)
        assert volume.published()["file"] == b"new"
    finally:
        run("umount", "--lazy", disk)


@pytest.mark.long
@needs_root
@pytest.mark.parametrize("command", ["unmount", pytest.param("mount", marks=pytest.mark.long)])
def test_a_mount_that_is_killed_while_it_writes_mapped_pages_is_released(cluster, volume, faults, command):
    volume.put({"mapped": bytes(MIB)})
    point, process = volume.mount_in_foreground(*MANUAL)
    write_synced(point / "synced", b"synced")
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", DIRTY_PAGES, point / "mapped"], **pipes) as program:
        assert program.stdout.readline() == "mapped\n"
        faults.kill_node()
        print(file=program.stdin, flush=True)
        assert program.stdout.readline() == "dirty\n"
        process.terminate()
        wait_for(lambda: any(name.read_text() == "atoll-inval\n" for name in Path(f"/proc/{process.pid}/task").glob("*/comm")))
        process.kill()
        time.sleep(0.5)
        was_stuck = process.poll() is None
        faults.clear()
        if command == "mount":
            volume.mount(*MANUAL, point=point)
        cluster.cli("unmount", point, check=False)
        process.wait(10)
    assert volume.published()["synced"] == b"synced"
    if not was_stuck:
        pytest.skip("this kernel lets the killed mount exit, so only its recovery was tested")


def test_unmount_finds_the_journal_of_a_mount_that_had_another_directory(cluster, volume, records, tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "elsewhere"))
        point = volume.mount(*MANUAL)
    write_synced(point / "file", b"synced")
    kill_with_session(volume, records)
    cluster.cli("unmount", point)
    assert volume.published() == {"file": b"synced"}


@pytest.mark.parametrize("command", ["mount", "unmount"])
def test_a_missing_journal_is_reported(cluster, volume, records, command):
    point = volume.mount(*MANUAL)
    write_synced(point / "file", b"synced")
    kill_with_session(volume, records)
    shutil.rmtree(records / "journals")
    source = [f"volume/{volume.name}"] if command == "mount" else []
    result = cluster.cli(command, *source, point, check=False)
    assert "is missing" in result.stderr and result.returncode == (0 if command == "mount" else 1)


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("flag", [os.O_SYNC, os.O_DSYNC])
@pytest.mark.parametrize("change", ["copy", "fallocate"])
def test_a_synchronous_descriptor_syncs_every_change(cluster, volume, records, flag, change):
    volume.put({"source": b"new", "target": b"old"})
    point = volume.mount(*MANUAL)
    source, target = os.open(point / "source", os.O_RDONLY), os.open(point / "target", os.O_WRONLY | flag)
    if change == "copy":
        assert os.copy_file_range(source, target, 3) == 3
    else:
        os.posix_fallocate(target, 0, 5)
    kill_with_session(volume, records)
    for descriptor in (source, target):
        with contextlib.suppress(OSError):
            os.close(descriptor)
    cluster.cli("unmount", point)
    assert volume.published()["target"] == (b"new" if change == "copy" else b"old\0\0")
