"""A volume's content spreads over all nodes of a region."""

import json
import os
import shutil
import subprocess

import pytest

from clusters import wait_for
from deployments import atoll
from regional import MIB, NumberedFiles, Regions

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
