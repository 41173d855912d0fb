"""`atoll up --map` on an existing cluster."""

import pytest

from clusters import Cluster, running_cluster, wait_for


@pytest.fixture
def pings(tmp_path):
    path = tmp_path / "pings.csv"
    path.write_text("a,b,10\n")
    return path


@pytest.fixture
def cluster(tmp_path, pings):
    with running_cluster(tmp_path / "cluster", regions=["a", "b"], map=pings) as own:
        yield own


def link(cluster):
    return next(pair for pair in cluster.json("regions")["pairs"] if (pair["from"], pair["to"]) == ("a", "b"))


def stored(cluster):
    return {path.name: path.read_bytes() for path in cluster.directory.iterdir() if path.is_file()}


def test_a_running_cluster_follows_the_map_and_keeps_its_faults(cluster, pings):
    processes = [node["pid"] for node in cluster.nodes]
    assert "0.1 % packet loss" in cluster.cli("fault", "slow", "a", "b", "--rtt", 30, "--loss", "0.1%").stdout
    assert "map" not in cluster.cli("up", "--map", pings).stdout
    pings.write_text("a,b,60\n")
    assert cluster.cli("up", "--map", pings).stdout.startswith("Updated the map pings:\n  a - b: round trip 10 ms -> 60 ms\n")
    assert link(cluster)["map_ms"] == 60
    wait_for(lambda: (link(cluster)["median_ms"] or 0) > 85)
    assert [node["pid"] for node in cluster.nodes] == processes
    assert "drops every packet" in cluster.cli("fault", "slow", "a", "b", "--loss", 1).stderr
    assert [fault["loss"] for fault in cluster.json("status")["faults"]] == [0.001, 1]


def test_a_refused_change_writes_nothing(cluster, pings):
    before = stored(cluster)
    pings.write_text("a,b,20\na,c,30\n")
    for options, message in [
        (["--map", "toy"], "the map toy has no such region"),
        (["--map", pings, "--regions", "a,b,c"], "no round-trip time between b and c"),
        (["--map", pings, "--nodes-per-region", 10], "must be 1 to 9"),
    ]:
        result = cluster.cli("up", "--detach", *options, check=False)
        assert (result.returncode, message in result.stderr) == (2, True), result.stderr
    cluster.cli("fault", "pause", "b-1")
    assert "atoll fault resume b-1" in cluster.cli("up", "--map", pings, check=False).stderr
    cluster.cli("fault", "resume", "b-1")
    assert stored(cluster) == before


def test_a_new_cluster_reports_what_it_makes_of_a_table(tmp_path, pings):
    pings.write_text("a,b,10\nb,a,90\na,c,5\nb,c,5\na,d,5\nb,d,5\nc,d,5\n")
    cluster = Cluster(tmp_path / "cluster")
    try:
        errors = cluster.cli("up", "--detach", "--map", pings).stderr
    finally:
        cluster.cli("down", check=False)
    assert "using 3 of its 4 regions (a, b, c)" in errors
    assert errors.count("a to b is 10 ms, but the way back is 90 ms") == 1


@pytest.mark.long
def test_a_stopped_cluster_loses_its_map_and_grows_with_another(cluster, pings):
    cluster.cli("down")
    assert "round trip 10 ms -> 0 ms" in cluster.cli("up", "--detach", "--map", "none").stdout
    assert (cluster.json("status")["map"], link(cluster)["map_ms"]) == ("none", None)
    assert not (cluster.directory / "map.yaml").exists()
    pings.write_text("a,b,20\na,c,5\nb,c,5\nc,d,5\n")
    status = cluster.json("up", "--detach", "--map", pings, "--regions", "a,b,c")
    assert (status["map"], len(status["nodes"]), link(cluster)["map_ms"]) == ("pings", 3, 20)
    assert "between a and d, b and d" in cluster.cli("up", "--detach", "--regions", "a,b,c,d", check=False).stderr
