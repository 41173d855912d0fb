"""Uncommitted changes to a volume that is deleted and undeleted."""

import os
import shutil
from pathlib import Path

import pytest

from clusters import wait_for
from runbooks import refusal
from test_undo import mounted, needs_fuse, trash
from test_working_copies import copy, serve_nfs

needs_nfs = pytest.mark.skipif(not shutil.which("nfs-cp"), reason="needs libnfs-utils")
#: Too large to be stored in the metadata.
CONTENT = os.urandom(1 << 19).hex()


@pytest.fixture
def journals(isolated_environment, tmp_path, monkeypatch):
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    return tmp_path / "records/journals"


def write_synced(path):
    with path.open("w") as file:
        file.write(CONTENT)
        file.flush()
        os.fsync(file)


def unmount_in_trash(cluster, point):
    """Leaves a journal with one synced file, and returns the id of its volume."""
    volume = cluster.json("volume", "create", "data")["id"]
    with mounted(cluster, "volume/data", point, "--commit-every", 0):
        write_synced(point / "synced")
        cluster.cli("volume", "delete", "data", "--yes")
        assert f"atoll volume undelete {volume}" in refusal(cluster, "unmount", point)
    return volume


@needs_fuse
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.long
def test_a_journal_is_kept_while_its_volume_is_in_the_trash(deploy, journals, tmp_path, restarts):
    cluster, point = deploy().start(), tmp_path / "mount"
    volume = unmount_in_trash(cluster, point)
    [journal] = journals.iterdir()
    if restarts:
        cluster.kill()
        cluster.start()
        wait_for(lambda: volume in trash(cluster, "volume"))
    for _ in range(2):
        message = refusal(cluster, "unmount", point)
        assert f"kept in {journal}" in message and f"atoll volume undelete {volume}" in message

    cluster.cli("volume", "create", "data")
    with mounted(cluster, "volume/data", point):
        write_synced(point / "other")
        assert f"kept in {journal}" in cluster.cli("unmount", point).stderr
    assert cluster.cli("volume", "get", "data", "/other", "-").stdout == CONTENT

    cluster.cli("volume", "undelete", volume, "--as", "returned")
    with mounted(cluster, "volume/returned", point):
        assert (point / "synced").read_text() == CONTENT
    assert cluster.cli("volume", "get", "returned", "/synced", "-").stdout == CONTENT
    assert list(journals.iterdir()) == []


@needs_fuse
def test_a_journal_is_discarded_once_its_volume_is_destroyed(deploy, journals, tmp_path):
    cluster, point = deploy().start(), tmp_path / "mount"
    volume = unmount_in_trash(cluster, point)
    assert f"atoll volume undelete {volume}" in cluster.cli("doctor", check=False).stdout
    cluster.cli("volume", "delete", volume, "--permanent", "--yes")
    assert "changes are lost" in refusal(cluster, "unmount", point)
    assert list(journals.iterdir()) == []


@needs_nfs
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.long
def test_changes_over_nfs_are_committed_in_the_trash(deploy, tmp_path, restarts):
    cluster, source = deploy(), tmp_path / "source"
    serve_nfs(node := cluster.nodes[0], commit_every_s=3600)
    volume = cluster.start().json("volume", "create", "data")["id"]
    journal = Path(node.config["data_dir"]) / "staged" / volume
    source.write_text("acknowledged")
    # Only the first change is committed at once.
    wait_for(lambda: copy(source, node, "first"))
    wait_for(lambda: "first" in cluster.cli("volume", "ls", "data").stdout)
    assert copy(source, node, "second") and "second" not in cluster.cli("volume", "ls", "data").stdout
    assert b"second" in journal.read_bytes()

    cluster.cli("volume", "delete", "data", "--yes")
    if restarts:
        cluster.kill()
        cluster.start()
    # A commit leaves a journal without changes.
    wait_for(lambda: b"second" not in journal.read_bytes())
    assert not copy(source, node, "refused")
    cluster.cli("volume", "undelete", "data")
    assert cluster.cli("volume", "get", "data", "/second", "-").stdout == "acknowledged"
    assert "refused" not in cluster.cli("volume", "ls", "data").stdout
    wait_for(lambda: copy(source, node, "third"))

    cluster.cli("volume", "delete", "data", "--permanent", "--yes")
    wait_for(lambda: not journal.exists())
