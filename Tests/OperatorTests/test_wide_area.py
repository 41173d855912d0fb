"""Content enters a region once. `--capture no` shows the measured ratios."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from regional import MIB, Regions
from tiers import count

SIZE = 32 * MIB
REMOTE = count(quick="b", long="bc")


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with Regions(tmp_path_factory.mktemp("wide-area"), count(quick="abbb", long="aaabbbccc")) as running:
        yield running


def assert_one_copy(world, before):
    ratios = {region: (world.received(region) - start) / SIZE for region, start in before.items()}
    print("bytes received for each byte of the file:", ratios)
    assert all(1 <= ratio <= 1.05 for ratio in ratios.values()), ratios


@pytest.mark.long(durability=["region", "all"])
@pytest.mark.parametrize("durability", ["majority", "region", "all"])
def test_a_commit_sends_one_copy_to_each_region(world, durability):
    api, data = world.api(world.nodes[0]), os.urandom(SIZE)
    url = api.create(durability, durability=durability) + "/files/file"
    before = {region: world.received(region) for region in REMOTE}
    two_copies = {region: sum(world.stored(world.members(region))) + 2 * SIZE for region in REMOTE}
    api("PUT", url, content=data)
    wait_for(lambda: all(sum(world.stored(world.members(region))) >= size for region, size in two_copies.items()))
    assert world.api(world.nodes[-1])("GET", url).content == data
    assert_one_copy(world, before)


@pytest.mark.long
def test_many_readers_of_a_cold_file_cause_one_transfer(world):
    api, data = world.api(world.nodes[0]), os.urandom(SIZE)
    url = api.create("cold", replicate_to=["a"], on_demand=["b"])
    before = {"b": world.received("b")}
    api("PUT", f"{url}/files/file", content=data)
    readers = [world.api(node) for node in world.members("b") * count(quick=2, long=4)]
    wait_for(lambda: all(reader.version(url) == 1 for reader in readers))
    with ThreadPoolExecutor(len(readers)) as pool:
        assert all(pool.map(lambda reader: reader("GET", f"{url}/files/file").content == data, readers))
    assert_one_copy(world, before)
