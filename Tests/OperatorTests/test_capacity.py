"""A volume's content spreads over all nodes of a region."""

import os
import subprocess

import pytest

from clusters import wait_for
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
