"""Draining and removing a node never gives up the last intact copy, and no loss of a node hides staged changes."""

import itertools
import os

import httpx
import pytest

from clusters import PLAIN_HTTP, running_cluster, wait_for
from regional import Regions
from runbooks import lose, refusal


@pytest.mark.long
def test_a_drained_node_with_the_last_reachable_copies_is_not_removed(tmp_path):
    with Regions(tmp_path, ["berlin"] * 6) as world:
        volume = world.json("volume", "create", "data")
        drained = world.nodes[max(volume["voters"]) - 1]
        for number in range(120):
            world.api(drained)("PUT", f"/filesystems/{volume['id']}/files/{number}", content=os.urandom(20_000))
        world.cli("node", "drain", drained.name, "--wait", 120)

        # Any two nodes have both copies of some chunk. These leave a majority of each group.
        catalog = world.get(world.nodes[0], "/v1/cluster").json()["catalog"]
        groups = [set(each["voters"]) for each in (catalog, *world.json("volume", "list")["filesystems"])]
        active = [node for node in world.nodes if node is not drained]
        pair = next(pair for pair in itertools.combinations(active, 2) if not any({node.id for node in pair} <= each for each in groups))
        lose(world, *pair)
        survivor = next(node for node in active if node not in pair)
        assert "'data'" in refusal(world, "node", "remove", drained.name, "--yes", node=survivor)
        headers = {"authorization": f"Bearer {world.token}"}
        response = httpx.delete(f"http://{survivor.address}/v1/nodes/{drained.name}", headers=headers, timeout=60, **PLAIN_HTTP)
        assert response.status_code == 409 and "'data'" in response.text, response.text

        for node in pair:
            node.start()
        wait_for(lambda: world.cli("node", "remove", drained.name, "--yes", node=survivor, check=False).returncode == 0)


@pytest.mark.long
def test_an_exclusion_does_not_warn_of_removed_nodes(tmp_path):
    with Regions(tmp_path, ["berlin", "berlin", "paris", "paris"]) as world:
        world.cli("volume", "create", "data")
        world.cli("node", "drain", world.nodes[3].name, "--wait", 120)
        world.cli("node", "remove", world.nodes[3].name, "--yes")
        wait_for(lambda: [each["status"] for each in world.get(world.nodes[0], "/v1/members").json()["members"]].count("alive") == 3)
        assert "unreachable" not in world.cli("volume", "regions", "data", "--replicate-to", "berlin", "--wait").stderr


@pytest.mark.long
def test_a_second_drain_verifies_a_network_file_system(tmp_path):
    (tmp_path / "f").write_bytes(data := os.urandom(100_000))
    with Regions(tmp_path, ["berlin"] * 4) as world:
        drained = world.nodes[max(world.json("nfs", "create", "share")["voters"]) - 1]
        world.cli("nfs", "put", "share", tmp_path / "f", "/f", node=drained)
        world.cli("node", "drain", drained.name, "--wait", 120)
        world.cli("node", "drain", drained.name, "--undo")
        world.corrupt_everywhere(data, besides=drained)
        world.cli("node", "drain", drained.name, "--wait", 120)
        drained.kill()
        world.cli("nfs", "get", "share", "/f", tmp_path / "got", "--timeout", 20)
        assert (tmp_path / "got").read_bytes() == data


def test_staged_changes_are_committed_or_reported_as_lost(tmp_path):
    (tmp_path / "f").write_text("staged")
    with running_cluster(tmp_path / "cluster", regions=["a"], nodes_per_region=3) as cluster:

        def stage(volume, path):
            return cluster.cli("volume", "put", volume, tmp_path / "f", path, "--stage", check=False)

        for volume in ("committed", "reloaded", "continued", "finished"):
            cluster.cli("volume", "create", volume)
            assert stage(volume, "/first").returncode == 0
        cluster.cli("volume", "commit", "finished")
        cluster.cli("fault", "kill", "a-1")
        assert "staged on a-1" in cluster.cli("volume", "status", "committed").stderr
        losses = [cluster.cli("volume", *words, check=False) for words in (("commit", "committed"), ("reload", "reloaded"))]
        for lost in (*losses, stage("continued", "/second")):
            assert lost.returncode == 1 and "staged changes are lost" in lost.stderr, lost

        # These are on another node than the one that commands prefer.
        assert stage("finished", "/second").returncode == 0
        cluster.cli("fault", "restart", "a-1")
        cluster.cli("volume", "commit", "finished")
        assert cluster.cli("volume", "get", "finished", "/second", "-").stdout == "staged"

        assert stage("finished", "/third").returncode == 0
        (tmp_path / "cluster" / "sessions.json").write_text("{")
        assert "sessions.json" in cluster.cli("volume", "commit", "finished", check=False).stderr
