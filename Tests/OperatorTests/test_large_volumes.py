"""Volumes whose Raft snapshots are stored as pages: clones, restarts, new replicas, corruption and deletion."""

import json
import re

import pytest

import tiers
from clusters import wait_for
from deployments import atoll
from large_trees import LargeTree, check_files, kill_and_restart_all, segments, wait_for_pages, wait_until_loaded
from regional import Regions
from runbooks import replica, wait_until_healthy

#: A file is three records. Pages are saved at once after a change of 65,536 records, and load in the background above 500,000.
FILES = tiers.count(quick=25_600, long=204_800)

pytestmark = pytest.mark.timeout(tiers.count(quick=300, long=1200))


@pytest.fixture
def volume(tmp_path):
    """A volume in two regions, all of whose files are in stored pages."""
    with Regions(tmp_path, "ab") as world:
        volume = LargeTree(world, "volume", "source")
        volume.write_first_half(FILES)
        index = replica(world, world.nodes[0], volume.id)["applied_index"]
        volume.write_second_half()
        for node in world.nodes:
            wait_for_pages(world, node, volume.id, after=index)
        yield volume


def clone(volume):
    """Returns the clone's id once every node has stored its tree."""
    world = volume.world
    filesystem = world.json("volume", "clone", volume.name, "clone")["id"]
    for node in world.nodes:
        wait_for(lambda node=node: replica(world, node, filesystem))
        wait_for_pages(world, node, filesystem)
    return filesystem


def test_a_clone_shares_pages_and_outlives_its_source(volume):
    world = volume.world
    first, second = world.nodes
    before = {node: world.metric(node, "page_segment_bytes") for node in world.nodes}
    copy = clone(volume)
    for node, size in before.items():
        assert 0 < world.metric(node, "page_live_bytes") <= world.metric(node, "page_segment_bytes") < 1.05 * size
        assert size <= sum(path.stat().st_size for path in segments(node)) < 1.1 * size
        received = re.findall(r"bytes=(\d+) .* received the metadata of volume/clone", node.log)
        assert sum(map(int, received)) < 0.05 * size

    kill_and_restart_all(world)
    for node in world.nodes:
        assert ("loaded the replica of" in node.log) == tiers.LONG
    listing = check_files(world, second, copy, volume.files)

    new = world.join("c", new_region=True)
    for filesystem in (volume.id, copy):
        wait_for(lambda filesystem=filesystem: replica(world, new, filesystem))
        wait_for_pages(world, new, filesystem)
    received = re.findall(r"bytes=(\d+) .* received the metadata of", new.log)
    assert 0.5 * before[first] < sum(map(int, received)) < 1.2 * before[first]
    assert world.metric(new, "page_live_bytes") < 1.05 * before[first]
    check_files(world, new, volume.id, volume.files)

    world.cli("volume", "delete", volume.name, "--permanent", "--yes")
    wait_for(lambda: not any(replica(world, node, volume.id) for node in world.nodes))
    world.cli("gc")
    # A running node has all pages in memory, so only a restart shows that they are still on the disk.
    kill_and_restart_all(world)
    is_unchanged = check_files(world, new, copy, volume.files) == listing
    assert is_unchanged

    world.cli("volume", "delete", "clone", "--permanent", "--yes")
    for node in world.nodes:
        wait_for(lambda node=node: not segments(node) and world.metric(node, "page_segment_bytes") == 0)
        assert world.metric(node, "page_live_bytes") == 0


def test_a_corrupt_page_stops_the_node_and_is_repaired_from_a_peer(volume, tmp_path):
    world = volume.world
    victim = world.nodes[1]
    copy = clone(volume)
    victim.kill()
    segment = max(segments(victim), key=lambda path: path.stat().st_size)

    def offsets(what, status):
        result = atoll("inspect", segment, "--json", check=False)
        assert result.returncode == status, result.stderr
        return [piece["offset"] for piece in json.loads(result.stdout)["pieces"] if piece["what"] == what]

    pages = offsets("page", status=0)
    offset = pages[len(pages) // 2]
    damaged = bytearray(segment.read_bytes())
    damaged[offset + 20] ^= 1
    segment.write_bytes(damaged)

    assert offsets("unsound", status=1) == [offset]
    location = re.compile(rf"{re.escape(str(segment))} at offset {offset}\b")
    checked = atoll("check", "namespace", victim.directory / "data", check=False)
    assert checked.returncode == 1
    assert location.search(checked.stdout + checked.stderr), checked.stdout + checked.stderr
    victim.start()
    assert victim.process.wait(timeout=120) == 1, victim.log
    assert location.search(victim.log), victim.log
    assert "check namespace" in victim.log

    repaired = world.cli("check", "namespace", victim.directory / "data", "--repair", "--yes").stdout
    assert "volume 'source' was restored from" in repaired
    assert repaired.endswith("No damage found.\n"), repaired
    victim.start()
    wait_until_loaded(victim)
    wait_until_healthy(world)
    check_files(world, victim, copy, volume.files)
    local = tmp_path / "download"
    world.cli("volume", "get", volume.name, "/", local, node=victim)
    assert [path for path, data in volume.files.items() if (local / path[1:]).read_bytes() != data] == []
    wait_for(lambda: all(atoll("inspect", path, check=False).returncode == 0 for path in segments(victim)))
