"""A mount creates a directory under the name to which another host has renamed one that the mount still sees."""

import os

import pytest

from clusters import wait_for
from mounts import EVERY_SECOND, HOME, MANUAL, files_in, sync


@pytest.fixture
def hosts(volume):
    volume.put({"tmp/old": b"old", "result": b"old", "log": b"old"})
    other, point = volume.mount(*MANUAL, region=HOME), volume.mount(*EVERY_SECOND)
    (other / "tmp").rename(other / "out")
    (other / "log").write_bytes(b"theirs")
    sync(other)
    return other, point


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("fails_over", [False, True])
def test_published_changes_are_not_published_again(cluster, volume, hosts, faults, fails_over):
    _, point = hosts
    with open(point / "open", "wb"):
        (point / "out").mkdir()
        (point / "out/task").write_bytes(b"task")
        (point / "result").unlink()
        wait_for(lambda: volume.published().keys() == {"out/old", "out/task", "log"})
        volume.put({"result": b"precious"})
    if fails_over:
        faults.restart_node()
    assert files_in(point) == {"tmp/old": b"old", "out/task": b"task", "log": b"old", "open": b""}
    (point / "out/task").unlink()
    for name in ("tmp", "out"):
        (point / name / "same").write_text(name)
    sync(point)
    expected = {"out/old": b"old", "out/same": b"out", "tmp/same": b"tmp", "result": b"precious", "log": b"theirs", "open": b""}
    assert volume.published() == expected
    cluster.cli("volume", "reload", point)
    assert files_in(point) == expected


def test_a_write_in_progress_continues(volume, hosts):
    _, point = hosts
    file = os.open(point / "log", os.O_WRONLY | os.O_APPEND)
    os.write(file, b" mine")
    (point / "out").mkdir()
    (point / "out/task").touch()
    wait_for(lambda: "out/task" in volume.published())
    os.close(file)
    sync(point)
    assert volume.published()["log"] == b"old mine"


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("removes", [False, True])
def test_a_reload_shows_each_directory_under_its_own_number(cluster, volume, hosts, removes):
    other, point = hosts
    (point / "out").mkdir()
    sync(point)
    if removes:
        (point / "out").rmdir()
        sync(point)
    (point / "tmp/data").write_bytes(b"data")
    sync(point)
    for mount in hosts:
        cluster.cli("volume", "reload", mount)
    assert files_in(point) == {"out/old": b"old", "tmp/data": b"data", "result": b"old", "log": b"theirs"}
    for name in ("out", "tmp"):
        assert (point / name).stat().st_ino == (other / name).stat().st_ino


def test_chmod_in_a_mount_that_has_not_reloaded_restores_nothing(cluster, volume):
    volume.put({"model": b"old", "deleted": b"private"})
    stale, current = volume.mount(*MANUAL), volume.mount(*MANUAL)
    (current / "new").write_bytes(b"new")
    (current / "new").rename(current / "model")
    (current / "deleted").unlink()
    cluster.cli("unmount", current)
    for path in [stale, *stale.iterdir()]:
        path.chmod(0o770)
    report = cluster.cli("unmount", stale).stderr
    assert "/deleted" in report and "/model" not in report
    assert volume.published() == {"model": b"new"}


def test_directories_that_are_renamed_to_one_name_keep_their_files(cluster, volume):
    volume.put({"a/shard-a": b"a", "b/shard-b": b"b"})
    points = {name: volume.mount(*MANUAL) for name in "ab"}
    for name, point in points.items():
        (point / name).rename(point / "out")
        cluster.cli("volume", "commit", point)
    assert "/out" in cluster.cli("unmount", points["b"]).stderr
    assert volume.published() == {"out/shard-b": b"b", ".out.conflict-v2/shard-a": b"a"}
    assert len(volume.handle.conflicts()) == 1
