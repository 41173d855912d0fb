"""A region that has a volume's metadata, and caches the content that it reads."""

import contextlib
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import atoll
from clusters import wait_for
from regional import MIB, Regions
from runbooks import lose

CACHE = 16 * MIB


class Volume:
    def __init__(self, world):
        self.world, self.node = world, world.nodes[1]
        self.home, self.edge = map(world.api, world.nodes)
        self.url = self.home.create("data", on_demand=["edge"], durability="all")

    def put(self, path, size):
        data = os.urandom(size)
        self.home("PUT", f"{self.url}/files/{path}", content=data)
        wait_for(lambda: f"/{path}" in self.edge.paths(f"{self.url}/tree/"))
        return data

    def fetched_by_reading(self, path, data):
        """Returns the bytes that crossed regions, as a fraction of the file."""
        before = self.world.received("edge")
        assert self.edge("GET", f"{self.url}/files/{path}").content == data
        return (self.world.received("edge") - before) / len(data)

    def cache_files(self):
        sizes = {}
        for path in (self.node.directory / "data" / "read-cache").iterdir():
            with contextlib.suppress(FileNotFoundError):
                sizes[path] = path.stat().st_size
        return sizes


@pytest.fixture
def volume(tmp_path):
    with Regions(tmp_path, ["home", "edge"], cache_bytes=CACHE, read_cache_bytes=CACHE) as world:
        yield Volume(world)


def test_content_is_fetched_once_and_again_if_the_cache_is_corrupt(volume):
    world, data = volume.world, volume.put("file", 4 * MIB)
    assert world.received("edge") < MIB and not volume.cache_files()
    assert 1 <= volume.fetched_by_reading("file", data) < 1.05
    [row] = [row for row in world.json("volume", "regions", "data")["regions"] if row["region"] == "edge"]
    assert (row["role"], row["copies"]) == ("on_demand", 0) and row["cached_bytes"] == pytest.approx(len(data), rel=0.05)
    assert world.stored() == [len(data), 0]
    world.restart(volume.node)
    assert volume.fetched_by_reading("file", data) < 0.05

    volume.node.kill()
    flipped, truncated, emptied, swapped, intact, *_ = volume.cache_files()
    content = bytearray(flipped.read_bytes())
    content[len(content) // 2] ^= 1
    flipped.write_bytes(content)
    os.truncate(truncated, 50)
    os.truncate(emptied, 0)
    swapped.write_bytes(intact.read_bytes())
    world.restart(volume.node)
    intact.unlink()
    assert volume.fetched_by_reading("file", data) > 0.05
    assert volume.fetched_by_reading("file", data) < 0.05


@pytest.mark.long
def test_the_cache_is_bounded_and_ends_with_the_volume(volume):
    old, large, new = volume.put("old", MIB), volume.put("large", 40 * MIB), volume.put("new", MIB)
    for path, data in {"old": old, "large": large, "new": new}.items():
        assert volume.fetched_by_reading(path, data) >= 1
    assert CACHE / 2 < sum(volume.cache_files().values()) <= CACHE
    assert volume.fetched_by_reading("new", new) < 0.05
    assert volume.fetched_by_reading("old", old) >= 1
    assert "evicted" in volume.world.cli("volume", "warm", "data", node=volume.node).stderr
    assert volume.world.stored([volume.node]) == [0]
    volume.world.cli("volume", "delete", "data", "--yes")
    volume.world.collect_until(lambda: not volume.cache_files())


def test_warming_restores_what_only_memory_still_has(tmp_path):
    with Regions(tmp_path, ["home", "edge"], read_cache_bytes=CACHE) as world:
        volume = Volume(world)
        evicted = volume.put("evicted", 2 * MIB)
        volume.put("large", 16 * MIB)
        for path in ("/evicted", "/large", "/evicted"):
            world.cli("volume", "warm", "data", path, node=volume.node)
        world.restart(volume.node)
        assert volume.fetched_by_reading("evicted", evicted) < 0.05


def test_warming_caches_what_the_region_has_only_until_it_is_collected(volume):
    world, data = volume.world, os.urandom(2 * MIB)
    volume.edge("PUT", f"{volume.url}/files/file", content=data)
    world.cli("volume", "warm", "data", node=volume.node)
    world.collect_until(lambda: world.stored() == [len(data), 0])
    world.restart(volume.node)
    assert volume.fetched_by_reading("file", data) < 0.05


@pytest.mark.parametrize(("size", "warns"), [(11 * MIB, False), (13 * MIB, True)])
@pytest.mark.long
def test_warming_warns_if_it_nearly_fills_the_cache(volume, capsys, size, warns):
    volume.put("file", size)
    assert ("the cache holds" in volume.world.cli("volume", "warm", "data", node=volume.node).stderr) == warns
    client = atoll.Client(endpoint=volume.node.address, token=volume.world.token)
    atoll.Volume.from_name("data", client=client).warm(region="edge")
    assert ("the cache holds" in capsys.readouterr().err) == warns


@pytest.mark.long
def test_warming_never_fills_another_region_instead(tmp_path):
    with Regions(tmp_path, ["home"] * 3 + ["edge"] * 3) as world:
        api = world.api(world.nodes[0])
        volume = api("GET", api.create("data", on_demand=["edge"], replicas_per_region=1)).json()
        [replica] = [node for node in world.members("edge") if node.id in volume["learners"]]
        lose(world, replica)
        other = next(node for node in world.members("edge") if node is not replica)
        assert "no node of edge" in world.cli("volume", "warm", "data", node=other, check=False).stderr


def test_warming_warns_if_the_disk_has_no_space(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("mounting a tmpfs needs root")
    world = Regions(tmp_path, ["home", "edge"], disk_reserve_bytes=64 * MIB)
    disk = Path(world.nodes[1].config["data_dir"])
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={128 * MIB},mode=700", "none", disk], check=True)
    try:
        with world:
            volume = Volume(world)
            data = volume.put("file", 2 * MIB)
            (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - 70 * MIB))
            assert "warning" in world.cli("volume", "warm", "data", node=volume.node).stderr
            (disk / "filler").unlink()
            assert "warning" not in world.cli("volume", "warm", "data", node=volume.node).stderr
            assert sum(volume.cache_files().values()) >= len(data)
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


def test_the_region_writes_but_never_counts_for_durability(volume):
    world, data = volume.world, os.urandom(2 * MIB)
    refused = world.cli("volume", "put", "data", __file__, "--wait", "edge", check=False)
    assert refused.returncode in (1, 2) and "edge" in refused.stderr, refused
    assert volume.home.paths(f"{volume.url}/tree/") == []
    volume.edge("PUT", f"{volume.url}/files/collected", content=data[::-1])
    world.collect_until(lambda: world.stored() == [len(data), 0])
    assert volume.edge("GET", f"{volume.url}/files/collected").content == data[::-1]

    volume.edge("PUT", f"{volume.url}/files/file", content=data)
    volume.node.kill()
    assert volume.home("GET", f"{volume.url}/files/file").content == data
    volume.home("PUT", f"{volume.url}/files/later", content=os.urandom(MIB), wait="all")


@pytest.mark.long
def test_the_last_copy_in_a_cache_is_stored_after_a_recovery(tmp_path):
    with Regions(tmp_path, ["edge", "other", "home"], cache_bytes=CACHE, read_cache_bytes=CACHE) as world:
        (edge, other, home), data = map(world.api, world.nodes), os.urandom(4 * MIB)
        url, evicting = (edge.create(region, replicate_to=[region], on_demand=["edge"]) for region in ("home", "other"))
        home("PUT", f"{url}/files/f", content=data)
        other("PUT", f"{evicting}/files/f", content=os.urandom(24 * MIB))
        wait_for(lambda: all(edge.paths(f"{each}/tree/") for each in (url, evicting)))
        world.cli("volume", "warm", "home")
        lose(world, world.nodes[2])
        world.cli("node", "recover", "node-3", "--yes")

        wait_for(lambda: world.stored(world.nodes[:1]) == [len(data)])
        edge("GET", f"{evicting}/files/f")
        world.cli("gc", check=False)
        world.cli("volume", "regions", "home", "--replicate-to", "edge", "--wait")
        world.nodes[0].kill()
        world.nodes[0].start()
        wait_for(world.nodes[0].is_ready)
        wait_for(lambda: edge.http.get(f"{url}/files/f").content == data)


@pytest.mark.long
def test_concurrent_reads_may_exceed_the_cache(volume):
    files = {f"file-{number}": volume.put(f"file-{number}", 12 * MIB) for number in range(24)}
    with ThreadPoolExecutor(len(files)) as pool:
        assert all(fetched >= 1 for fetched in pool.map(volume.fetched_by_reading, files, files.values()))
