"""A volume's content spreads over all nodes of a region."""

import json
import os
import shutil
import subprocess

import pytest

from clusters import wait_for
from deployments import atoll
from regional import MIB, NumberedFiles, Regions, found_on

pytestmark = pytest.mark.long
DISK = 256 * MIB


@pytest.fixture
def small_disks(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("mounting a tmpfs needs root")
    world, mounted = Regions(tmp_path, "a" * 10, disk_reserve_bytes=64 * MIB, cache_bytes=32 * MIB), []
    try:
        for node in world.nodes:
            subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={DISK},mode=700", "none", node.config["data_dir"]], check=True)
            mounted.append(node.config["data_dir"])
        with world:
            yield world
    finally:
        for point in mounted:
            subprocess.run(["umount", "--lazy", point], check=True)


@pytest.mark.timeout(900)
def test_a_volume_is_larger_than_any_three_disks(small_disks):
    world, files = small_disks, NumberedFiles(small_disks, 4 * MIB)
    while files.size <= 3 * DISK:
        files.add(5)
        # A node keeps what is written through it until a collection.
        world.cli("gc")
    world.collect_until(files.is_spread)
    files.verify(world.nodes[-1])


@pytest.mark.timeout(600)
def test_a_move_does_not_fill_a_small_region(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("mounting a tmpfs needs root")
    world = Regions(tmp_path, ["large", "other", "small"], disk_reserve_bytes=64 * MIB)
    disk = world.nodes[2].config["data_dir"]
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={128 * MIB},mode=700", "none", disk], check=True)
    try:
        with world:
            large, _, small = map(world.api, world.nodes)
            large("PUT", large.create("big", replicate_to=["large"]) + "/files/f", content=os.urandom(100 * MIB))
            local = small.create("local", replicate_to=["small"])
            change = ("volume", "regions", "big", "--replicate-to", "large,small")
            for node in world.nodes:
                refused = world.cli(*change, node=node, check=False)
                assert refused.returncode == 1 and "small has space for" in refused.stderr, refused
            assert world.json("volume", "regions", "big")["replicate_to"] == ["large"]

            world.cli(*change, "--force")
            wait_for(lambda: found_on(world.nodes[2], {b"a move to this node is paused"}))
            waited = world.cli("volume", "regions", "big", "--wait", "--timeout", 4, check=False)
            assert waited.returncode == 1 and "content is still moving" in waited.stderr, waited
            small("PUT", f"{local}/files/f", content=os.urandom(2 * MIB))
            assert not world.json("volume", "regions", "big", "--replicate-to", "large", "--wait")["changing"]
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def test_a_joining_node_takes_its_share(tmp_path):
    with Regions(tmp_path, "aaa") as world:
        files = NumberedFiles(world, 4 * MIB)
        files.add(12)
        joined = world.join("a")
        wait_for(lambda: world.stored([joined])[0] > 0.3 * files.size)
        world.collect_until(files.is_spread)
        world.nodes[0].kill()
        files.verify(joined)


def test_a_check_finds_chunks_that_no_node_has(tmp_path):
    with Regions(tmp_path, "a" * 6) as world:
        files = NumberedFiles(world, 4 * MIB)
        files.add(6)
        # The catalog stores its commit index with its next entry.
        world.cli("environment", "create", "next")
        world.collect_until(lambda: sum(world.stored()) == 2 * files.size)
    stores = [tmp_path / "stopped" / "nodes" / str(node.id) / "data" for node in world.nodes]
    for node, store in zip(world.nodes, stores, strict=True):
        shutil.copytree(node.config["data_dir"], store)

    def check():
        return atoll("check", "namespace", tmp_path / "stopped", "--json", check=False)

    sound = check()
    assert sound.returncode == 0, sound
    replicas = {row["node"] for row in json.loads(sound.stdout)["filesystems"]}
    for store in stores:
        if store.parent.name not in replicas:
            for path in list(store.rglob("*.pack")):
                path.unlink()
    damaged = check()
    assert damaged.returncode != 0 and "no node has" in damaged.stdout + damaged.stderr, damaged
