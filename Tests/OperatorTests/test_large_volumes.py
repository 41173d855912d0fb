"""Volumes whose Raft snapshots are stored as pages: clones, restarts, new replicas, corruption and deletion."""

import contextlib
import json
import os
import re
from pathlib import Path

import httpx
import pytest

import tiers
from clusters import wait_for
from deployments import atoll
from large_trees import LargeTree, check_files, kill_and_restart_all, segments, wait_for_pages, wait_until_loaded
from regional import Regions
from runbooks import replica, wait_until_healthy

#: A file is three records. Pages are saved at once after a change of 65,536 records, and load in the background above 500,000.
FEW, MANY = 25_600, 204_800
FILES = tiers.count(quick=FEW, long=MANY)
#: The smallest cache of leaves.
CACHE = 1 << 20

pytestmark = pytest.mark.timeout(tiers.count(quick=300, long=1200))


@contextlib.contextmanager
def stored_volume(directory, count, **limits):
    """A volume in two regions, all of whose files are in stored pages."""
    with Regions(directory, "ab", **limits) as world:
        volume = LargeTree(world, "volume", "source")
        volume.write_first_half(count)
        index = replica(world, world.nodes[0], volume.id)["applied_index"]
        volume.write_second_half()
        for node in world.nodes:
            wait_for_pages(world, node, volume.id, after=index)
        yield volume


@pytest.fixture
def volume(tmp_path, request):
    with stored_volume(tmp_path, getattr(request, "param", FILES)) as stored:
        yield stored


@pytest.fixture
def cold_volume(tmp_path, monkeypatch):
    """Most of its leaves do not fit into the cache."""
    monkeypatch.setenv("ATOLL_MEMORY_BYTES", str(4 * CACHE))
    with stored_volume(tmp_path, FILES, files=10 * FILES) as stored:
        yield stored


def largest_segment(node):
    return max(segments(node), key=lambda path: path.stat().st_size)


def corrupt_leaves(segment):
    """Flips bits in place, in the first half of a segment. Its inner pages come last."""
    with segment.open("r+b") as file:
        for offset in range(100, segment.stat().st_size // 2, 4_096):
            file.seek(offset)
            byte = file.read(1)[0]
            file.seek(offset)
            file.write(bytes([byte ^ 1]))


def clone(volume):
    """Returns the clone's id once every node has stored its tree."""
    world = volume.world
    filesystem = world.json("volume", "clone", volume.name, "clone")["id"]
    for node in world.nodes:
        wait_for(lambda node=node: replica(world, node, filesystem))
        wait_for_pages(world, node, filesystem)
    return filesystem


@pytest.mark.long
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
    # A running node keeps its segments open, so only a restart shows that they are still on the disk.
    kill_and_restart_all(world)
    is_unchanged = check_files(world, new, copy, volume.files) == listing
    assert is_unchanged

    world.cli("volume", "delete", "clone", "--permanent", "--yes")
    for node in world.nodes:
        wait_for(lambda node=node: not segments(node) and world.metric(node, "page_segment_bytes") == 0)
        assert world.metric(node, "page_live_bytes") == 0


@pytest.mark.parametrize("volume", [FEW], indirect=True)
@pytest.mark.long
def test_a_check_finds_a_corrupt_page_and_repairs_it_from_a_peer(volume, tmp_path):
    world = volume.world
    victim = world.nodes[1]
    copy = clone(volume)
    victim.kill()
    segment = largest_segment(victim)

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


def test_a_volume_need_not_fit_into_memory(cold_volume):
    volume, world = cold_volume, cold_volume.world
    first, second = world.nodes
    before = volume.files
    version = world.json("volume", "history", volume.name)["versions"][0]["version"]
    volume.remove("/first/3")
    volume.copy("/second/5", "/third")
    volume.put("/first/4/file-7", "changed")
    new = world.join("c", new_region=True)
    wait_for(lambda: replica(world, new, volume.id))
    wait_for_pages(world, new, volume.id)
    world.restart(second)
    for node in world.nodes:
        check_files(world, node, volume.id, volume.files)
        assert world.metric(node, "page_cache_bytes") < 1.5 * CACHE < world.metric(node, "page_live_bytes") / 2
        assert world.metric(node, "page_reads_total") > FILES / 20
    check_files(world, first, volume.id, before, version=version)

    corrupt_leaves(largest_segment(second))
    with contextlib.suppress(httpx.TransportError):
        check_files(world, second, volume.id, volume.files)
    assert second.process.wait(timeout=60) == 1
    assert re.search(r"\.pages at offset \d+.*the node stops", second.log), second.log
    check_files(world, first, volume.id, volume.files)
    second.start()
    wait_for_repair(volume, second)
    wait_for(lambda: not (second.directory / "data/snapshots/pages/damaged").exists())


def wait_for_repair(volume, node):
    world = volume.world
    wait_for(lambda: "were repaired from another node" in node.log, timeout=180)
    wait_until_loaded(node)
    wait_for(lambda: world.metric(node, "pages_damaged") == 0)
    check_files(world, node, volume.id, volume.files)


@pytest.mark.long
def test_the_scrub_repairs_cold_leaves_from_a_peer(cold_volume):
    victim = cold_volume.world.nodes[1]
    segment = largest_segment(victim)
    corrupt_leaves(segment)
    wait_for(lambda: not segment.exists(), timeout=180)
    wait_for_repair(cold_volume, victim)


@pytest.mark.parametrize("damage", [Path.unlink, corrupt_leaves, lambda segment: os.truncate(segment, 5_000)], ids=["lost", "bits", "cut"])
@pytest.mark.long
def test_a_start_repairs_pages_from_a_peer(volume, damage):
    victim = volume.world.nodes[1]
    victim.kill()
    damage(largest_segment(victim))
    victim.start()
    wait_for_repair(volume, victim)
    volume.world.nodes[0].kill()
    victim.kill()
    checked = atoll("check", "namespace", victim.directory / "data", check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr


@pytest.mark.long
def test_damage_without_another_replica_spares_the_other_file_systems(tmp_path):
    with Regions(tmp_path, "a") as world:
        [node] = world.nodes
        small, large = LargeTree(world, "nfs", "small"), LargeTree(world, "nfs", "large")
        large.write_first_half(FEW)
        large.write_second_half()
        wait_for_pages(world, node, large.id)
        node.kill()
        corrupt_leaves(largest_segment(node))
        node.start()
        wait_for(lambda: "cannot load the replica of" in node.log)
        small.put("/file", "content")
        check_files(world, node, small.id, small.files)
        assert world.metric(node, "pages_damaged") > 0

        world.cli("nfs", "delete", large.name, "--permanent", "--yes")
        wait_until_loaded(node)
        wait_for(lambda: not segments(node) and world.metric(node, "pages_damaged") == 0)
        world.restart(node)
        wait_until_loaded(node)
        check_files(world, node, small.id, small.files)
