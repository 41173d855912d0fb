"""Recovered changes are not mixed with the work of a successor that started without them."""

import pytest

from mounts import HOME, MANUAL, files_in
from recoveries import COMMITTED, RECOVERED, assert_set_aside, commit_file, conflicts, stage


@pytest.fixture(autouse=True)
def records(cluster, tmp_path, monkeypatch):
    """Depends on `cluster`, which removes the ATOLL_ variables."""
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))


def mount_and_recover(volume, *, before_last_change=False):
    """Returns a second mount, which does not show the changes that `atoll unmount` has recovered from the first."""
    volume.put(COMMITTED)
    point, process = volume.mount_in_foreground(*MANUAL)
    if before_last_change:
        (point / "app/log").write_bytes(b"early")
        second = volume.mount(*MANUAL, region=HOME)
    stage(point)
    process.kill()
    process.wait()
    if not before_last_change:
        second = volume.mount(*MANUAL, region=HOME)
    volume.cluster.cli("unmount", point)
    assert volume.published() == RECOVERED and files_in(second) == COMMITTED
    return second


@pytest.mark.parametrize("path", ["app/data", "app/log", "app/new"])
@pytest.mark.long
def test_a_commit_to_the_same_directory_withdraws_them(cluster, volume, path):
    successor = mount_and_recover(volume)
    commit_file(volume, successor, path)
    assert volume.published() == files_in(successor) == COMMITTED | {path: b"newer"}
    assert_set_aside(volume)
    (successor / "app/later").write_bytes(b"later")
    cluster.cli("unmount", successor)
    assert volume.published() == COMMITTED | {path: b"newer", "app/later": b"later"}
    assert_set_aside(volume)


@pytest.mark.long
def test_a_commit_to_another_directory_keeps_them(volume):
    commit_file(volume, mount_and_recover(volume), "other/file")
    assert volume.published() == RECOVERED | {"other/file": b"newer"} and conflicts(volume) == []


@pytest.mark.long
def test_a_commit_after_a_reload_keeps_them(cluster, volume):
    successor = mount_and_recover(volume)
    cluster.cli("volume", "reload", successor)
    commit_file(volume, successor, "app/data")
    assert volume.published() == RECOVERED | {"app/data": b"newer"} and conflicts(volume) == []


def test_a_commit_of_a_concurrent_mount_keeps_them(volume):
    commit_file(volume, mount_and_recover(volume, before_last_change=True), "app/data")
    assert volume.published() == RECOVERED | {"app/data": b"newer"} and conflicts(volume) == []
