"""Large file systems that RELEASED_ATOLL saved as whole snapshots migrate to stored pages. `make test-upgrade` runs it."""

import contextlib
import os

import pytest

from clusters import wait_for
from large_trees import LargeTree, check_files, kill_and_restart_all, segments, snapshots, wait_for_pages
from moving_upgrade import restart
from regional import Regions
from runbooks import replica, wait_until_healthy

PAGES_LEVEL = 24
FILES = 32_000


def fill_log(tree):
    """Adds more than the 64 MiB of log that make a Raft snapshot due. Extended attributes are stored in the log."""
    api = tree.world.api(tree.world.nodes[0])
    with api.http:
        session = api.open(f"/filesystems/{tree.id}")
        for number in range(1_200):
            api.perform(
                session, "set_xattr", path=f"/first/1/file-{number % 40}", name=f"user.{number // 40}", value=f"{number:05}" * 12_000
            )
        if tree.kind == "volume":
            api.perform(session, "commit")
        api("DELETE", f"/sessions/{session}")


def keep_version(tree, name):
    """Returns the name of a new tag or snapshot, with the files that it has."""
    tree.world.cli(*(["volume", "tag"] if tree.kind == "volume" else ["nfs", "snapshot", "create"]), tree.name, name)
    return {name: dict(tree.files)}


def write_history(tree):
    """Returns files by version. The Raft snapshot has the first two versions, and the log has the third."""
    world = tree.world
    tree.write_first_half(FILES)
    tree.write_second_half()
    versions = keep_version(tree, "copied")
    tree.remove("/second/3")
    tree.put("/first/0/file-1", "replaced")
    versions |= keep_version(tree, "edited")
    index = replica(world, world.nodes[0], tree.id)["applied_index"]
    fill_log(tree)
    for node in world.nodes:
        wait_for(lambda node=node: any(saved > index for saved, _ in snapshots(world, node, tree.id)), timeout=120)
    tree.copy("/first/0", "/third")
    versions |= keep_version(tree, "logged")
    tree.put("/latest", "before the upgrade")
    return versions


@pytest.mark.timeout(1200)
def test_whole_snapshots_migrate_to_pages_and_keep_every_version(tmp_path, monkeypatch):
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as released:
            released.setenv("ATOLL_BINARY", os.environ["RELEASED_ATOLL"])
            # One region, so that every node has a replica of the network file system too.
            world = stack.enter_context(Regions(tmp_path, "aaa"))
            trees = [LargeTree(world, "volume", "data", replicas_per_region=3), LargeTree(world, "nfs", "share")]
            versions = {(tree, name): files for tree in trees for name, files in write_history(tree).items()}
            listings = {
                (tree, name): check_files(world, world.nodes[0], tree.id, files, version=name) for (tree, name), files in versions.items()
            }
            history = world.json("volume", "history", "data")

        def levels():
            return [world.get(node, "/v1/status").json()["feature_level"] for node in world.nodes]

        for node in world.nodes:
            assert max(levels()) < PAGES_LEVEL
            assert not any(map(segments, world.nodes)), "a node has stored pages that the released version cannot read"
            restart(world, node)
        wait_for(lambda: min(levels()) >= PAGES_LEVEL)
        for node in world.nodes:
            for tree in trees:
                wait_for_pages(world, node, tree.id)
            assert world.metric(node, "page_live_bytes") > 0

        kill_and_restart_all(world)
        assert world.json("volume", "history", "data") == history
        for turn, ((tree, name), files) in enumerate(versions.items()):
            node = world.nodes[turn % len(world.nodes)]
            is_unchanged = check_files(world, node, tree.id, files, version=name) == listings[tree, name]
            assert is_unchanged, f"attributes in {tree.name}@{name} differ on {node.name}"
        for tree in trees:
            copy = world.json(tree.kind, "clone", f"{tree.kind}/{tree.name}@edited", f"{tree.name}-clone")["id"]
            tree.put("/latest", "after the upgrade")
            check_files(world, world.nodes[1], tree.id, tree.files)
            check_files(world, world.nodes[2], copy, versions[tree, "edited"])
        wait_until_healthy(world)
        world.cli("doctor")
