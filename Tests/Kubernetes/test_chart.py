"""The nodes' chart: upgrades, zones and the file limit."""

import json
import re

import pytest

from kube import ROOT, run, wait_for
from releases import IMAGE, NEXT_IMAGE, Nodes

#: A commit with chart 0.1.0.
FIRST_CHART = "5056ff53"
UPDATER = "deployment/atoll-updater"


@pytest.fixture
def first_chart(tmp_path):
    if run("git", "-C", ROOT, "archive", "--output", tmp_path / "chart.tar", FIRST_CHART, "deploy/helm/atoll", check=False).returncode:
        pytest.skip(f"commit {FIRST_CHART} is not in this checkout; run git fetch --unshallow")
    run("tar", "-xf", tmp_path / "chart.tar", "-C", tmp_path)
    return tmp_path / "deploy/helm/atoll"


def take_down(nodes, pod):
    """The pod cannot start until the Secret is restored."""
    nodes.kubectl("patch", "secret", "atoll", "--patch", json.dumps({"data": {f"{pod}.pem": None}}))
    nodes.kubectl("delete", "pod", pod)


def wait_until_update_halts(nodes):
    """The updater logs this line after it has considered every pod."""
    wait_for(lambda: nodes.logs(UPDATER).endswith("1 of 3 pods are up to date, and 2 available\n"))


def test_cold_upgrade_keeps_the_data_and_a_rolling_one_stops_no_second_pod(tmp_path, first_chart):
    nodes = Nodes("upgraded", tmp_path, first_chart)
    nodes.cli("volume", "create", "data")
    nodes.cli("volume", "put", "data", "-", "/before", input="before")

    nodes.kubectl("delete", "statefulset", "atoll", "--cascade=foreground")
    assert not nodes.get("pods")["items"]
    nodes.upgrade({"image": IMAGE})
    nodes.wait_for_rollout(UPDATER)

    take_down(nodes, "atoll-0")
    wait_for(lambda: "atoll-0" in nodes.pods())
    before = nodes.pods()
    nodes.upgrade({"image": NEXT_IMAGE})
    wait_until_update_halts(nodes)
    nodes.kubectl("delete", "pod", "atoll-0")
    nodes.cli("volume", "put", "data", "-", "/during", input="during")
    wait_until_update_halts(nodes)
    assert nodes.pods() == before

    nodes.set_secret()
    nodes.wait_for_rollout(UPDATER)
    assert all(containers != before[pod] for pod, containers in nodes.pods().items())
    assert [nodes.read("data", path) for path in ["/before", "/during"]] == ["before", "during"]

    nodes.helm("uninstall", "atoll")
    wait_for(lambda: not nodes.get("pods,jobs,roles")["items"])


def test_bad_configuration_stops_one_pod_and_a_rollback_repairs_it(nodes):
    before = nodes.pods()
    nodes.upgrade({"config": {"no_such_key": 1}})
    try:
        wait_for(lambda: "no_such_key" in nodes.logs("atoll-2"))
        wait_until_update_halts(nodes)
    finally:
        nodes.helm("rollback", "atoll")
        nodes.wait_for_rollout(UPDATER)
    assert [pod for pod, containers in nodes.pods().items() if containers != before[pod]] == ["atoll-2"]


def test_pods_pass_the_zone_of_their_machine(nodes):
    def zones():
        listing = nodes.cli("node", "list", "--json", check=False).stdout
        return re.findall(r'"zone" ?: ?"(\w+)"', listing)

    wait_for(lambda: zones() == ["a", "a", "a"])
    # Some clouds number their zones, which YAML quotes.
    nodes.kubectl("label", "node/node", "topology.kubernetes.io/zone=2", "--overwrite")
    nodes.kubectl("delete", "pod", "atoll-1")
    wait_for(lambda: zones() == ["a", "2", "a"])


def test_file_limit_follows_the_memory_limit_or_else_the_request(nodes):
    def file_limit():
        script = 'curl --fail --header "Authorization: Bearer $(cat /run/atoll/admin-token)" http://127.0.0.1:7480/metrics'
        return int(re.search(r"^atoll_files_limit\S* (\d+)", nodes.shell("atoll-0", script).stdout, re.MULTILINE)[1])

    assert file_limit() == 600 * 1024 // 3
    nodes.upgrade({"resources": {"limits": {"memory": "3Gi"}}}, "--wait")
    assert file_limit() == 1024 * 1024


def test_pods_restart_without_zone_labels_and_the_wait_covers_that(nodes):
    before = nodes.pods()
    nodes.kubectl("label", "node/node", "topology.kubernetes.io/zone-")
    try:
        nodes.kubectl("rollout", "restart", "statefulset/atoll")
        nodes.kubectl("exec", UPDATER, "--", "atoll", "kubernetes", "wait", nodes.name, "atoll")
    finally:
        nodes.kubectl("label", "node/node", "topology.kubernetes.io/zone=a")
    assert all(containers not in ([], before[pod]) for pod, containers in nodes.pods().items())
