"""A replica that differs from its group, and a change of regions that cannot finish. Both are named, and the advice repairs them."""

import os
import shutil

import httpx
import pytest

from clusters import wait_for
from regional import Regions

DEADLINE = 120


def has_line(output, *words):
    return any(all(word in line for word in words) for line in output.splitlines())


def status(world):
    return world.cli("status", check=False).stdout


def wait_for_doctor(world, code, *words):
    def reports():
        result = world.cli("doctor", check=False)
        return result.returncode == code and has_line(result.stdout, *words)

    wait_for(reports, DEADLINE)


def succeed(world, *arguments, **options):
    """Repeats a command, which can fail while a group elects its leader."""

    def succeeds():
        result = world.cli(*arguments, check=False, **options)
        print(result.stderr, end="")
        return result.returncode == 0

    wait_for(succeeds, DEADLINE)


def groups(world, node):
    """A node's replicas, the catalog's first. Empty until the node answers."""
    assert node.is_running, node.log
    try:
        return world.get(node, "/v1/status").json()["groups"]
    except httpx.HTTPError:
        return []


def start(world, nodes):
    """Waits for the replicas, whether they run or have halted."""
    for node in nodes:
        node.start()
    wait_for(lambda: all(groups(world, node) for node in nodes), DEADLINE)


def stop(nodes):
    """Stops cleanly, so that each node remembers what was committed."""
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        node.process.wait(DEADLINE)


def replica(world, node, volume):
    return next((group for group in groups(world, node) if group["filesystem"] == volume), {})


def read(world, node):
    return world.cli("volume", "get", "data", "/file", "-", node=node, check=False).stdout


def commit(world, nodes, volume, text):
    """Writes /file, and returns the highest term once all of `nodes` have applied the commit."""
    source = world.directory / "file"
    source.write_text(text)
    succeed(world, "volume", "put", "data", source, "/file", "--force", node=nodes[0])
    version = max(replica(world, node, volume).get("version", 0) for node in nodes)
    wait_for(lambda: all(replica(world, node, volume).get("version", -1) >= version for node in nodes), DEADLINE)
    return max(replica(world, node, volume)["term"] for node in nodes)


def diverge(world, volume):
    """Leaves the second node with a commit that the first has lost to a restore, and that the third never saw.

    Two of five nodes are a majority of the volume but not of the catalog, so the catalog has only one history.
    """
    restored, diverged, absent, *others = world.nodes
    data, backup = restored.directory / "data", world.directory / "backup"
    stop(world.nodes)
    shutil.copytree(data, backup)
    start(world, [restored, diverged])
    lost_term = commit(world, [restored, diverged], volume, "lost")
    stop([restored, diverged])
    shutil.rmtree(data)
    backup.rename(data)

    # With a later term in their logs, the other two never elect the diverged replica.
    majority = [restored, absent]
    start(world, majority + others)
    while commit(world, majority, volume, "kept") <= lost_term:
        stop(majority + others)
        start(world, majority + others)
    commit(world, majority, volume, "final")
    start(world, [diverged])
    return diverged


@pytest.mark.long
def test_a_diverged_replica_halts_until_it_is_rebuilt(tmp_path):
    with Regions(tmp_path, ["virginia", "ireland", "tokyo", "ohio", "paris"]) as world:
        volume = world.json("volume", "create", "data", "--replicate-to", "virginia,ireland,tokyo")["id"]
        commit(world, world.nodes[:3], volume, "shared")
        wait_for(lambda: all(len(groups(world, node)[0]["voters"]) == 5 for node in world.nodes), DEADLINE)
        wait_for_doctor(world, 0, "replicas agree")
        node = diverge(world, volume)
        finding = "volume 'data'", f"the replica on {node.name} is halted", "differs", f"`atoll node rebuild {node.name}`"

        def assert_halted():
            wait_for_doctor(world, 1, "FAIL", *finding)
            wait_for(lambda: has_line(status(world), *finding), DEADLINE)
            wait_for(lambda: [world.metric(each, "groups_halted") for each in world.nodes] == [0, 1, 0, 0, 0], DEADLINE)

        assert_halted()
        assert wait_for(lambda: read(world, node), DEADLINE) == "final"

        # Without its peers, the node can know of the divergence only from its own disk.
        world.kill()
        start(world, [node])
        wait_for(lambda: replica(world, node, volume).get("diverged"), DEADLINE)
        start(world, [each for each in world.nodes if each is not node])
        assert_halted()

        assert f"Rebuilt 1 replica on {node.name}" in world.cli("node", "rebuild", node.name, "--yes").stdout
        wait_for_doctor(world, 0, "replicas agree")
        wait_for(lambda: world.metric(node, "groups_halted") == 0, DEADLINE)
        wait_for(lambda: len({replica(world, each, volume).get("digest") for each in world.nodes[:3]}) == 1, DEADLINE)
        assert wait_for(lambda: read(world, node), DEADLINE) == "final"


def test_a_stuck_change_of_regions_is_named_and_leaves_the_volume_readable(tmp_path):
    with Regions(tmp_path, ["virginia", "ireland", "tokyo"]) as world:
        former, target, _ = world.nodes
        volume = world.json("volume", "create", "data", "--replicate-to", former.region)["id"]
        text = os.urandom(300_000).hex()
        commit(world, [former], volume, text)

        def move_to_dead_node():
            """A region without a live node is refused, so the change must precede the news of the death."""
            target.kill()
            if world.cli("volume", "regions", "data", "--replicate-to", target.region, check=False).returncode == 0:
                return True
            world.restart(target)
            return False

        wait_for(move_to_dead_node, DEADLINE)
        wait_for(lambda: has_line(status(world), "volume 'data'", "stuck in a change of regions", target.name), DEADLINE)
        assert wait_for(lambda: read(world, former), DEADLINE) == text

        succeed(world, "volume", "regions", "data", "--replicate-to", former.region, "--wait")
        wait_for(lambda: (output := status(world)) and "stuck" not in output, DEADLINE)
        commit(world, [former], volume, "after")
        assert wait_for(lambda: read(world, former), DEADLINE) == "after"
