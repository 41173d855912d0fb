"""Settings that a node takes from its container, and the spread of replicas and chunks over zones."""

import random
import re

import pytest

from clusters import wait_for
from http_api import API

ZONES = ["a", "a", "b", "b", "c", "c"]


def metric(deployment, node, name):
    return float(re.search(rf"^atoll_{name} (\S+)$", deployment.get(node, "/metrics").text, re.MULTILINE)[1])


def zones(deployment):
    return [node.get("zone") for node in deployment.json("node", "list")["nodes"]]


@pytest.mark.long
def test_zone_and_memory_come_from_the_environment_unless_configured(deploy, monkeypatch):
    monkeypatch.setenv("ATOLL_ZONE", "from-environment")
    monkeypatch.setenv("ATOLL_MEMORY_BYTES", str(768 << 20))
    deployment = deploy().start()
    [node] = deployment.nodes
    wait_for(lambda: zones(deployment) == ["from-environment"])
    assert metric(deployment, node, "files_limit") == 262_144

    node.kill()
    node.config["node"]["zone"], node.config["limits"] = "configured", {"files": 500_000}
    deployment.start()
    wait_for(lambda: "configured" in deployment.cli("node", "list").stdout)
    assert metric(deployment, node, "files_limit") == 500_000


def voters_are_spread(deployment):
    groups = [group for node in deployment.nodes for group in deployment.get(node, "/v1/status").json()["groups"]]
    voters = [[ZONES[voter - 1] for voter in group["voters"]] for group in groups if group["role"] == "leader"]
    have_leaders = len(voters) == len({group["group"] for group in groups})
    return have_leaders and all(2 * each.count(zone) < len(each) for each in voters for zone in ZONES)


def wait_for_repair(deployment):
    """A commit does not wait for a particular zone. Waits for a whole maintenance round on each node."""
    targets = {node: metric(deployment, node, "chunk_rounds_total") + 2 for node in deployment.nodes}
    wait_for(lambda: all(metric(deployment, node, "chunk_rounds_total") >= target for node, target in targets.items()))


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("named", ["at-founding", "later"])
def test_all_data_is_readable_without_any_one_zone(deploy, named):
    deployment, expected = deploy(len(ZONES)), {zone: {} for zone in ZONES}
    members = {zone: [node for node in deployment.nodes if ZONES[node.id - 1] == zone] for zone in ZONES}
    for node, zone in zip(deployment.nodes, ZONES, strict=True):
        node.config["node"]["region"] = node.config["bootstrap"][node.id - 1]["region"] = "region"
        node.config["limits"] = {"upkeep_interval_s": 3}
        if named == "at-founding":
            node.config["node"]["zone"] = zone
    deployment.start()
    apis = {node: API(node.address, deployment.token) for node in deployment.nodes}
    first = apis[deployment.nodes[0]]
    # With five replicas, some share a zone, and a chunk's two copies must not.
    settings = [{"kind": "nfs"}, {"kind": "nfs"}, {}, {}, {"replicas_per_region": 5}]
    filesystems = [first.create(f"data-{number}", **fields) for number, fields in enumerate(settings)]
    # Each loss has files of its own, because a read leaves further copies.
    for zone, files in expected.items():
        files.update({f"{url}/files/{zone}{number}": random.randbytes(70_000) for url in filesystems for number in range(15)})
        for url, content in files.items():
            first("PUT", url, content=content)
    if named == "later":
        for node, zone in zip(deployment.nodes, ZONES, strict=True):
            node.kill()
            node.config["node"]["zone"] = zone
            node.start()
            wait_for(node.is_ready)
    wait_for(lambda: zones(deployment) == ZONES)

    for zone, lost in members.items():
        wait_for(lambda: voters_are_spread(deployment), timeout=240)
        wait_for_repair(deployment)
        for node in lost:
            node.kill()
        survivor = next(api for node, api in apis.items() if node.is_running)
        for url, content in expected[zone].items():
            assert survivor("GET", url).content == content, url
        for url in [*filesystems, survivor.create(f"without-{zone}")]:
            survivor("PUT", f"{url}/files/without-{zone}", content=random.randbytes(70_000))
        for node in lost:
            node.start()
            wait_for(node.is_ready)
