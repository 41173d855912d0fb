"""The staged changes of a mount whose process was killed."""

import os

import pytest

from mounts import MANUAL, files_in, is_mounted, sync


@pytest.fixture
def dead(volume):
    """The mount point of a mount that staged one file and was killed a moment ago. The kernel still caches its attributes."""
    point, process = volume.mount_in_foreground(*MANUAL)
    with open(point / "staged", "wb", 0) as file:
        file.write(b"staged")
        os.fsync(file)
    point.stat()
    process.kill()
    process.wait()
    return point


def test_a_remount_right_after_the_kill_recovers_them(volume, dead):
    volume.mount(*MANUAL, point=dead)
    assert files_in(dead) == {"staged": b"staged"}
    assert volume.published() == {}
    sync(dead)
    assert volume.published() == {"staged": b"staged"}


def test_unmount_publishes_them(cluster, volume, dead):
    cluster.cli("unmount", dead)
    assert not is_mounted(dead)
    assert volume.published() == {"staged": b"staged"}


def test_unmount_fails_if_it_cannot_publish_them(cluster, volume, dead, faults):
    faults.kill_node()
    result = cluster.cli("unmount", dead, check=False)
    assert result.returncode == 1, result.stderr
    assert "staged" in result.stderr.replace(str(dead), "")
    assert volume.published() == {}
