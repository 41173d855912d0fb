"""Replacing a machine, and the outage of a file system meanwhile: docs/guides/operate.md and docs/guides/recover.md."""

import pytest

from clusters import wait_for
from runbooks import check_stored, findings, lose, refusal, store, wait_for_voters, wait_until_healthy
from test_monitoring import Scrape

SHARE = "network file system 'payroll'"


@pytest.mark.long
def test_a_machine_is_drained_after_its_replacement_has_joined(deploy):
    deployment = deploy(3).start()
    first, second, old = deployment.nodes
    volume = deployment.json("volume", "create", "data")["id"]
    share = deployment.json("nfs", "create", "share", "--primary", old.region)["id"]
    store(deployment, "volume", "data")
    store(deployment, "nfs", "share")

    new = deployment.join(old.region)
    # The new node becomes one more voter, so the drain has to shrink the group again.
    wait_for_voters(deployment, share, [old, new])
    deployment.cli("node", "drain", old.name, "--wait", 120)
    deployment.cli("node", "remove", old.name, "--yes")
    old.process.wait(120)

    wait_for_voters(deployment, share, [new])
    for filesystem in (None, volume):
        wait_for_voters(deployment, filesystem, [first, second, new])
    for kind, name in (("volume", "data"), ("nfs", "share")):
        check_stored(deployment, kind, name, node=new)
        store(deployment, kind, name, {"/later": "written"}, node=new)
        check_stored(deployment, kind, name, {"/later": "written"})
    wait_until_healthy(deployment)


def states(deployment):
    return {node["name"]: node["state"] for node in deployment.json("status", check=False)["nodes"]}


def check_outage(deployment, filesystem, state, condition):
    """Every report has this outage and no other."""
    running = [node for node in deployment.nodes if node.is_running]

    def described(report):
        return [(outage["filesystem"], outage["state"], outage["condition"]) for outage in report["outages"]]

    for node in running:
        wait_for(lambda node=node: described(deployment.get(node, "/v1/status").json()) == [(filesystem, state, condition)])
        series = [({"kind": "nfs", "filesystem": filesystem, "state": state}, 1)]
        wait_for(lambda node=node, series=series: Scrape(deployment, node).select("atoll_group_unavailable") == series)
    assert described(deployment.json("status", check=False)) == [(filesystem, state, condition)]
    assert f"\nunavailable\t{SHARE} is {condition}; " in deployment.cli("status", check=False).stdout
    found = findings(deployment)
    assert [(grade, text.split(";")[0]) for grade, what, text in found if what == SHARE] == [("wrong", condition)]
    assert ("ok", "groups") not in [finding[:2] for finding in found]
    refusal(deployment, "doctor")


@pytest.mark.long
def test_a_network_file_system_waits_for_its_only_node_and_is_lost_with_it(deploy):
    deployment = deploy(3).start()
    first, second, lost = deployment.nodes
    volume = deployment.json("volume", "create", "data")["id"]
    share = deployment.json("nfs", "create", "payroll", "--primary", lost.region)["id"]
    store(deployment, "volume", "data")
    store(deployment, "nfs", "payroll", {"/a": "a"})
    own = deployment.cli("token", "create", "own", "--nfs", "payroll").stdout.strip()
    other = deployment.cli("token", "create", "other", "--volume", "data").stdout.strip()

    lose(deployment, lost)
    check_outage(deployment, share, "waiting", "waiting for node node-3")
    assert [outage["nodes"] for outage in deployment.get(first, "/v1/status", own).json()["outages"]] == [[lost.name]]
    hidden = deployment.get(first, "/v1/status", other)
    assert hidden.json()["outages"] == []
    assert "payroll" not in hidden.text

    # The replacement has the lost machine's address, and must not be taken for it.
    new = deployment.join(lost.region, host=lost.host)
    wait_for(lambda: states(deployment).get(new.name) == "ready")
    assert states(deployment)[lost.name] == "no answer, seen dead"
    found = findings(deployment)
    assert [grade for grade, what, _ in found if what == f"node {lost.name}"] == ["wrong"], found
    assert ("ok", "nodes") not in [finding[:2] for finding in found]
    check_outage(deployment, share, "waiting", "waiting for node node-3")

    question = refusal(deployment, "node", "remove", lost.name, "--force", code=2)
    assert [line for line in question.splitlines() if line.startswith("  ")] == [f"  {SHARE} in main ({share})"]
    assert lost.name in states(deployment)
    assert SHARE in deployment.cli("node", "remove", lost.name, "--force", "--yes").stderr
    check_outage(deployment, share, "lost", "lost with the removed node node-3")
    error = refusal(deployment, "nfs", "get", "payroll", "/a", "-", "--timeout", 2)
    assert f"{SHARE} is lost with the removed node node-3" in error
    assert "restore it from a backup" in error

    deployment.cli("nfs", "delete", "payroll", "--yes")
    wait_for_voters(deployment, volume, [first, second, new])
    check_stored(deployment, "volume", "data", node=new)
    wait_until_healthy(deployment)
    assert Scrape(deployment, first).select("atoll_group_unavailable") == []


def test_a_missing_founder_is_named(deploy):
    deployment = deploy(3)
    first, second, missing = deployment.nodes
    first.start()
    second.start()
    wait_for(lambda: "waiting for founder node-3;" in deployment.cli("status", check=False).stderr)
    for command in ("status", "doctor"):
        result = deployment.cli(command, check=False)
        assert result.returncode == 1
        assert "waiting for founder node-3;" in result.stdout + result.stderr
    assert Scrape(deployment, first).select("atoll_group_unavailable") == [({"kind": "catalog", "filesystem": "", "state": "founding"}, 1)]
    missing.start()
    wait_for(first.is_ready)
    wait_until_healthy(deployment)
