"""Acknowledged NFS writes to a volume, when their node is drained or its disk is full."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from clusters import wait_for
from regional import MIB, Regions
from runbooks import lose

pytestmark = pytest.mark.skipif(not shutil.which("nfs-cp"), reason="needs libnfs-utils")


def serve_nfs(node, **settings):
    node.config["nfs"] = {"port": 7449, "squash": "none", **settings}


def copy(source, node, name):
    command = ["nfs-cp", source, f"nfs://{node.host}/volumes/data+rw/{name}?version=4&nfsport=7449"]
    return subprocess.run(command, timeout=60, check=False).returncode == 0


def test_a_drained_node_publishes_its_changes_before_it_is_removed(tmp_path):
    world, source = Regions(tmp_path, ["berlin", "berlin", "paris", "ohio"]), tmp_path / "source"
    serve_nfs(node := world.nodes[1], commit_every_s=3600)
    source.write_text("acknowledged")
    with world:
        world.cli("volume", "create", "data")
        wait_for(lambda: copy(source, node, "first"))
        wait_for(lambda: "first" in world.cli("volume", "ls", "data").stdout)
        assert copy(source, node, "second")
        world.cli("node", "drain", str(node.id), "--wait", 120)
        world.cli("node", "remove", str(node.id), "--yes")
        assert world.cli("volume", "get", "data", "/second", "-").stdout == "acknowledged"
        assert not list((Path(node.config["data_dir"]) / "staged").iterdir())


@pytest.mark.long
def test_a_journal_that_cannot_be_replayed_is_reported_and_keeps_its_node(tmp_path):
    world = Regions(tmp_path, ["berlin", "berlin", "paris", "ohio"])
    serve_nfs(node := world.nodes[1])
    with world:
        volume = world.json("volume", "create", "data")["id"]
        lose(world, node)
        (journal := Path(node.config["data_dir"]) / "staged" / volume).parent.mkdir(exist_ok=True)
        journal.write_bytes(os.urandom(MIB))
        world.restart(node)
        wait_for(lambda: f"changes to volume {volume}" in world.cli("doctor", check=False).stdout)
        world.cli("node", "drain", str(node.id), "--wait", 120)
        assert "unpublished changes over NFS" in world.cli("node", "remove", str(node.id), "--yes", check=False).stderr


@pytest.mark.long
def test_the_removal_of_a_stopped_node_warns_of_its_changes(tmp_path):
    world = Regions(tmp_path, ["berlin", "berlin", "paris", "ohio"])
    serve_nfs(node := world.nodes[1])
    with world:
        # A founder registers its NFS port some seconds after the start.
        wait_for(lambda: '"nfs"' in world.get(world.nodes[0], "/v1/nodes").text)
        lose(world, node)
        world.cli("node", "drain", str(node.id), "--wait", 120)
        unconfirmed = world.cli("node", "remove", str(node.id), check=False)
        assert unconfirmed.returncode == 2 and "changes over NFS" in unconfirmed.stderr
        removal = world.cli("node", "remove", str(node.id), "--yes")
        assert "changes over NFS" in removal.stderr
        assert "may be deleted" not in removal.stdout


@pytest.mark.long
def test_changes_on_a_full_disk_are_reported_and_published_later(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("mounting a tmpfs needs root")
    world, source = Regions(tmp_path, ["berlin", "paris", "ohio"]), tmp_path / "source"
    serve_nfs(node := world.nodes[1])
    staged = Path(node.config["data_dir"]) / "staged"
    source.write_text("old")
    with world:
        subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", "size=64k", "none", staged], check=True)
        try:
            world.cli("volume", "create", "data")
            wait_for(lambda: copy(source, node, "first"))
            wait_for(lambda: "first" in world.cli("volume", "ls", "data").stdout)
            wait_for(lambda: not any(b"old" in path.read_bytes() for path in staged.iterdir() if path.suffix != ".tmp"))
            (staged / "filler").write_bytes(bytes(shutil.disk_usage(staged).free))
            assert copy(source, node, "f")
            wait_for(lambda: "cannot be saved or published" in world.cli("doctor", check=False).stdout)
            (staged / "filler").unlink()
            wait_for(lambda: world.cli("volume", "get", "data", "/f", "-", check=False).stdout == "old")
        finally:
            subprocess.run(["umount", "--lazy", staged], check=True)
