"""Quotas and `atoll du`."""

import itertools
import json
import random
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for
from deployments import Deployment
from test_monitoring import Scrape
from tiers import count

KINDS = ["volume", "nfs"]


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    deployment = Deployment(tmp_path_factory.mktemp("quota"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


def api(deployment, method, path, node=0, token=None, **options):
    headers = {"Authorization": f"Bearer {token or deployment.token}"}
    return httpx.request(method, f"http://{deployment.nodes[node].address}/v1{path}", headers=headers, timeout=90, **PLAIN_HTTP, **options)


def create(deployment, kind, name, *options):
    """Returns the file system's path in the API."""
    return "/filesystems/" + deployment.json(kind, "create", name, *options)["id"]


def put(deployment, filesystem, path, size, seed=0, **options):
    return api(deployment, "PUT", f"{filesystem}/files{path}", content=random.Random(seed).randbytes(size), **options)


def quota(deployment, filesystem, node=0):
    space = api(deployment, "GET", f"{filesystem}/space", node).raise_for_status().json()
    return space["quota_bytes"], space["quota_files"]


@pytest.mark.parametrize("kind", KINDS)
def test_byte_quota_is_enforced_raised_and_removed(single, kind):
    name = f"bytes-{kind}"
    filesystem = create(single, kind, name, "--quota-bytes", "100KB")
    refused = single.cli(kind, "put", name, "-", "/a", input="x" * 150_000, check=False)
    assert refused.returncode == 1
    assert f"`atoll {kind} configure {name} --quota-bytes SIZE`" in refused.stderr
    assert single.json(kind, "configure", name, "--quota-bytes", "200KiB") == {"quota_bytes": 204_800, "quota_files": None}
    assert put(single, filesystem, "/a", 150_000).is_success
    assert put(single, filesystem, "/b", 150_000).status_code == 507
    assert "no quota" in single.cli(kind, "configure", name, "--quota-bytes", "none").stdout
    assert put(single, filesystem, "/b", 150_000).is_success


@pytest.mark.parametrize("kind", KINDS)
def test_file_quota_and_deletes_over_quota(single, kind):
    name = f"files-{kind}"
    filesystem = create(single, kind, name, "--quota-files", "3")
    for path in ["/a", "/b", "/c"]:
        assert put(single, filesystem, path, 10_000).is_success
    error = put(single, filesystem, "/d", 1).json()["error"]
    assert "quota of 3 files" in error["cause"]
    assert f"atoll {kind} configure {name} --quota-files N" in error["hint"]
    single.cli(kind, "configure", name, "--quota-files", "1", "--quota-bytes", "1")
    assert api(single, "DELETE", f"{filesystem}/files/a").is_success
    row = single.cli("du", name).stdout.splitlines()[0].split("\t")
    assert row == [name, kind, "2", "19.5 KiB", "0 B", "9.8 KiB", "1 B", "1", "over quota"]


@pytest.mark.parametrize("kind", KINDS)
def test_open_session_follows_the_quota(single, kind):
    filesystem = create(single, kind, f"session-{kind}", "--quota-bytes", "1000")
    session = api(single, "POST", f"{filesystem}/sessions", json={}).json()["session"]
    assert put(single, filesystem, "/a", 2000, params={"session": session}).status_code == 507
    assert api(single, "PATCH", filesystem, json={"quota_bytes": 5000}).is_success
    assert put(single, filesystem, "/a", 2000, params={"session": session}).is_success
    assert api(single, "PATCH", filesystem, json={"quota_bytes": 3000}).is_success
    assert api(single, "POST", f"/sessions/{session}/operations", json={"op": "statistics"}).json()["maximum_bytes"] == 3000
    assert put(single, filesystem, "/b", 2000, params={"session": session}).status_code == 507


def test_patch_changes_name_and_quota_or_nothing(single):
    filesystem = create(single, "volume", "before", "--quota-files", "7")
    create(single, "volume", "taken")
    for body in [{"name": "taken", "quota_bytes": 9}, {"name": "other", "quota_bytes": -1}, {"quota": 9}, {}]:
        assert api(single, "PATCH", filesystem, json=body).is_client_error
    assert api(single, "GET", filesystem).json()["name"] == "before"
    assert quota(single, filesystem) == (None, 7)
    assert api(single, "PATCH", filesystem, json={"name": "after", "quota_bytes": 9, "quota_files": None}).json()["name"] == "after"
    assert quota(single, filesystem) == (9, None)


def test_a_writer_cannot_raise_its_own_quota(single):
    filesystem = create(single, "volume", "tenant", "--quota-bytes", "1000")
    scopes = [{"filesystem": filesystem.split("/")[-1], "write": True}]
    token = api(single, "POST", "/tokens", json={"description": "tenant", "scopes": scopes}).json()["token"]
    for path in [filesystem, f"{filesystem}/quota"]:
        assert api(single, "PATCH", path, token=token, json={"quota_bytes": 0}).status_code == 403
    assert api(single, "GET", f"{filesystem}/space", token=token).json()["quota_bytes"] == 1000


@pytest.mark.parametrize("options", [["--quota-bytes", "lots"], ["--quota-bytes", "0"], ["--quota-files", "1.5"], []])
def test_invalid_options_are_usage_errors(single, options):
    result = single.cli("nfs", "configure", "any", *options, check=False)
    assert result.returncode == 2
    assert len(result.stderr.splitlines()) == 1


def test_du_separates_live_history_and_deduplicated_bytes(single):
    single.cli("environment", "create", "measured")
    volume, share = (create(single, kind, kind, "-e", "measured") for kind in KINDS)
    put(single, volume, "/a", 30_000, seed=1).raise_for_status()
    for filesystem in [volume, share]:
        for path, size in [("/a", 50_000), ("/dir/copy", 50_000), ("/inline", 100)]:
            put(single, filesystem, path, size, params={"force": "true"}).raise_for_status()
    report = single.json("du", "-e", "measured")
    sizes = {row["name"]: [row[field] for field in report["total"]] for row in report["filesystems"]}
    assert sizes == {"volume": [4, 100_100, 30_000, 50_100], "nfs": [4, 100_100, 0, 50_100]}
    assert report["total"] == {"files": 8, "live_bytes": 200_200, "history_bytes": 30_000, "deduplicated_bytes": 100_200}
    assert single.cli("du", "missing", check=False).returncode == 1


def test_any_node_serves_quotas_and_du(deploy):
    cluster = deploy(3).start()
    # Each node is a region, so only node 3 holds this file system.
    share = create(cluster, "nfs", "share", "--primary", "region-3", "--quota-files", "5")
    assert api(cluster, "PATCH", share, node=1, json={"quota_bytes": 7000}).is_success
    assert quota(cluster, share) == (7000, 5)

    volume = create(cluster, "volume", "data")
    put(cluster, volume, "/a", 10).raise_for_status()
    cluster.nodes[2].kill()

    def report():
        result = cluster.cli("du", "--json", check=False)
        rows = {row["name"]: row for row in json.loads(result.stdout)["filesystems"]}
        return rows["data"]["live_bytes"] == 10 and (result.returncode, rows["share"])

    code, row = wait_for(report)
    assert (code, row["live_bytes"]) == (1, None)
    assert row["error"]
    assert cluster.cli("du", "share", check=False).stdout.startswith("share\tnfs\t-\t-\t-\t-\t-\t-\tunavailable: ")


def test_concurrent_changes_do_not_undo_each_other(single):
    volume = create(single, "volume", "contended")
    with ThreadPoolExecutor(3) as pool:
        for value in range(1, 1 + count(quick=2, long=5)):
            changes = [("/quota", "quota_bytes"), ("", "quota_files"), ("/retention", "kept_versions")]
            for reply in [pool.submit(api, single, "PATCH", volume + route, json={field: value}) for route, field in changes]:
                reply.result().raise_for_status()
            assert quota(single, volume) == (value, value)
            assert api(single, "GET", f"{volume}/usage").json()["kept_versions"] == value


@pytest.mark.parametrize("kind", KINDS)
def test_du_follows_a_change_that_keeps_the_size(single, kind):
    filesystem = create(single, kind, f"rewritten-{kind}")
    put(single, filesystem, "/a", 50_000).raise_for_status()
    for seed, expected in [(0, 50_000), (1, 100_000)]:
        put(single, filesystem, "/b", 50_000, seed, params={"force": "true"}).raise_for_status()
        assert api(single, "GET", f"{filesystem}/space").json()["deduplicated_bytes"] == expected


def test_a_node_without_a_replica_sets_the_age_limit_and_counts_quota_refusals(deploy):
    # The only voter is node 3. One of the other two nodes is a learner.
    cluster = deploy(3)
    cluster.nodes[1].config["node"]["region"] = cluster.nodes[1].config["bootstrap"][1]["region"] = "region-1"
    cluster.start()
    numbers = itertools.count()

    def create_elsewhere():
        number = next(numbers)
        node = number % 2
        placement = {"region": "region-3", "durability": "region", "replicas_per_region": 1, "copies_per_region": 1}
        settings = {**placement, "kept_age_s": 3600, "quota_bytes": 10}
        reply = api(cluster, "POST", "/filesystems", node, json={"kind": "volume", "name": f"aged-{number}", **settings})
        assert reply.is_success, reply.text
        return node + 1 not in reply.json()["voters"] + reply.json()["learners"] and (node, f"/filesystems/{reply.json()['id']}")

    node, volume = wait_for(create_elsewhere)
    assert api(cluster, "GET", f"{volume}/usage", 2).json()["kept_age_s"] == 3600

    def errors():
        scrapes = [Scrape(cluster, each) for each in cluster.nodes]
        return [scrape.sum("atoll_requests_total", result="server_error") for scrape in scrapes]

    before = errors()
    assert put(cluster, volume, "/a", 100, node=node).status_code == 507
    assert errors() == before


def test_the_released_rename_schema_stays(single):
    assert api(single, "GET", "/openapi.json").json()["components"]["schemas"]["Rename"] == {"$ref": "#/components/schemas/Name"}
