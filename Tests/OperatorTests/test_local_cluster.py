"""Commands on a cluster that `atoll up` started."""

import json
import os
import shutil
import signal

import pytest

from clusters import Cluster, wait_for

NEAR, MIDDLE, FAR = REGIONS = ["us-east-1", "us-west-2", "ap-northeast-1"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, isolated_environment):
    cluster = Cluster(tmp_path_factory.mktemp("local") / "cluster")
    try:
        cluster.greeting = cluster.cli("up", "--detach", "--regions", ",".join(REGIONS)).stdout
        yield cluster
    finally:
        cluster.cli("down", check=False)


def test_up_says_how_links_behave(cluster):
    assert cluster.greeting.splitlines()[0].endswith("Links have the latency and bandwidth of the aws map.")


@pytest.fixture
def slow_links(cluster):
    """The far region learns of a change well after the client that made it."""
    for region in (NEAR, MIDDLE):
        cluster.cli("fault", "slow", region, FAR, "--rtt", 600)
    yield
    cluster.cli("fault", "heal")


@pytest.mark.parametrize(("kind", "command"), [("volume", "volume"), ("nfs", "nfs"), ("nfs", "app"), ("nfs", "dashboard")])
@pytest.mark.long(command=["nfs", "app"])
def test_a_new_name_is_known_in_another_region(cluster, slow_links, kind, command):
    name = f"for-{command}"
    cluster.cli(kind, "create", name, "--region", NEAR)
    if command == "dashboard":
        cluster.cli("dashboard", name, "--region", FAR, "--print-url")
    else:
        assert name in cluster.cli(command, "list", "--region", FAR).stdout


def test_app_stop_explains_the_name_of_a_network_file_system(cluster):
    share = cluster.json("nfs", "create", "share")["id"]
    result = cluster.cli("app", "stop", "share", "--yes", check=False)
    assert result.returncode == 1
    assert "it is a network file system" in result.stderr
    assert f"`atoll app stop {share}`" in result.stderr
    cluster.cli("nfs", "ls", "share")


def test_a_region_is_killed_and_restarted(tmp_path):
    cluster = Cluster(tmp_path / "cluster")

    def processes():
        return {node["name"]: node["pid"] for node in cluster.nodes}

    try:
        greeting = cluster.cli("up", "--detach", "--regions", f"{NEAR},{FAR}", "--nodes-per-region", 2, "--map", "none").stdout
        assert greeting.splitlines()[0].endswith("Links add no latency.")
        before = processes()
        assert f"`atoll fault restart {FAR}`" in cluster.cli("fault", "kill", FAR).stdout
        assert processes() == before | {f"{FAR}-1": None, f"{FAR}-2": None}
        assert cluster.cli("fault", "restart", FAR).stdout.splitlines() == [f"{FAR}-1 is ready.", f"{FAR}-2 is ready."]
        assert [node["state"] for node in cluster.nodes] == ["ready"] * 4
        assert {name for name, process in processes().items() if process != before[name]} == {f"{FAR}-1", f"{FAR}-2"}
        assert cluster.cli("fault", "kill", "eu-west-1", check=False).returncode != 0
    finally:
        cluster.cli("down", check=False)


@pytest.mark.long
def test_heal_restarts_only_what_a_fault_killed(tmp_path):
    cluster = Cluster(tmp_path / "cluster")

    def stopped():
        return sorted(node["region"] for node in cluster.nodes if node["pid"] is None)

    def crash(region):
        [pid] = [node["pid"] for node in cluster.nodes if node["region"] == region]
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: region in stopped())

    try:
        cluster.cli("up", "--detach", "--regions", "a,b,c", "--map", "none")
        cluster.cli("fault", "kill", "b")
        cluster.cli("fault", "kill", "c-1")
        cluster.cli("fault", "heal", "--no-restart")
        assert stopped() == ["b", "c"]
        assert cluster.cli("fault", "heal").stdout.splitlines()[-1] == "Restarted b-1, c-1."
        assert stopped() == []

        crash("c")
        cluster.cli("fault", "kill", "c")
        assert "Restarted" not in cluster.cli("fault", "heal").stdout
        assert stopped() == ["c"]

        cluster.cli("fault", "kill", "b")
        cluster.cli("down")
        cluster.cli("fault", "heal")
        assert stopped() == ["a", "b", "c"]
    finally:
        cluster.cli("down", check=False)


def test_down_knows_its_directory_after_a_remount_but_not_a_copy(tmp_path):
    cluster = Cluster(tmp_path / "cluster")
    try:
        cluster.cli("up", "--detach", "--regions", NEAR, "--nodes-per-region", 1, "--map", "none")
        [ready] = cluster.directory.glob("nodes/*/node.json")
        original = json.loads(ready.read_text())
        copy = Cluster(tmp_path / "copy")
        shutil.copytree(cluster.directory, copy.directory, ignore=shutil.ignore_patterns("data"))
        copy.cli("down", check=False)
        assert [node["state"] for node in cluster.nodes] == ["ready"]
        # A new mount of an overlayfs shows other device and inode numbers.
        ready.write_text(json.dumps(original | {"place": "1:1"}))
        try:
            assert [node["pid"] for node in cluster.nodes] == [original["pid"]]
        finally:
            ready.write_text(json.dumps(original))
    finally:
        cluster.cli("down", check=False)
