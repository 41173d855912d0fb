"""Every report names a volume whose content is on nodes that are down, and none calls an intact volume lost."""

import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from clusters import wait_for
from regional import Regions
from runbooks import FILES, lose

REGIONS = ["berlin", "paris", "ohio"]


def check(world, *arguments):
    result = world.cli("check", "content", *arguments, "--json", check=False)
    return result.returncode, json.loads(result.stdout)["filesystems"]


@pytest.fixture
def world(tmp_path):
    with Regions(tmp_path, ["berlin"] * 5, garbage_grace_s=4, upkeep_interval_s=2) as running:
        yield running


def create_with_two_outsiders(world):
    """A volume, and the two nodes without a replica of it. They are no majority of the catalog, and do not include the first node."""
    catalog = set(world.get(world.nodes[0], "/v1/cluster").json()["catalog"]["voters"])
    for _ in range(100):
        volume = world.json("volume", "create", "payroll")
        outsiders = [node for node in world.nodes if node.id not in volume["voters"] + volume["learners"]]
        if world.nodes[0] not in outsiders and len(catalog & {node.id for node in outsiders}) < 2:
            return volume["id"], outsiders
        world.cli("volume", "delete", "payroll", "--yes")
    pytest.fail("no volume was placed as wanted")


@pytest.mark.long
def test_unreachable_content_is_named_everywhere(world, tmp_path):
    volume, outsiders = create_with_two_outsiders(world)
    api, tree = world.api(world.nodes[0]), tmp_path / "tree"
    tree.mkdir()
    for number in range(80):
        (tree / str(number)).write_bytes(data := os.urandom(100_000))
        api("PUT", f"/filesystems/{volume}/files/{number}", content=data)
    world.collect_until(lambda: sum(world.stored()) == 2 * 80 * 100_000)
    code, (row,) = check(world, "payroll")
    assert (code, row["content"]["state"], row["files"]) == (0, "redundant", [])

    for node in outsiders:
        node.kill()
    survivors = [node for node in world.nodes if node not in outsiders]
    wait_for(lambda: [each["status"] for each in world.get(survivors[0], "/v1/members").json()["members"]].count("dead") == 2)
    code, (row,) = check(world, "payroll")
    listed = {each["path"][1:] for each in row["files"]}
    assert (code, row["content"]["state"], row["complete"]) == (1, "unreachable", True)
    assert world.cli("volume", "get", "payroll", min(listed), str(tmp_path / "got"), "--timeout", "5", check=False).returncode == 1
    for name in {str(number) for number in range(80)} - listed:
        assert api("GET", f"/filesystems/{volume}/files/{name}").content == (tree / name).read_bytes()
    assert row["content"]["unreachable_files"] == len(listed) > 0

    doctor = world.cli("doctor", check=False)
    assert doctor.returncode == 1
    assert "'payroll'" in doctor.stdout
    assert [each["state"] for each in world.json("status")["content"]] == ["unreachable"]
    problems = world.get(survivors[0], "/v1/cluster").json()["problems"]
    assert any(each["filesystem"] == volume and each["severity"] == "critical" for each in problems)
    series = f'atoll_content_at_risk{{kind="volume",filesystem="{volume}",state="unreachable"}} 1'
    assert any(series in world.get(node, "/metrics").text for node in survivors)

    assert "'main/payroll' is lost" in world.cli("node", "recover", *(node.id for node in outsiders), "--dry-run").stdout
    for node in outsiders:
        removal = world.cli("node", "remove", str(node.id), "--force", "--yes")
        assert "'payroll'" in removal.stderr
        assert "may be deleted" not in removal.stdout
    assert check(world, "payroll")[1][0]["content"]["state"] == "lost"
    assert "has lost content" in world.cli("volume", "regions", "payroll", "--on-demand", "none").stderr

    # The leader settles despite the loss. An upload must then still send the files whose digests are unchanged.
    time.sleep(10)
    world.cli("volume", "put", "payroll", str(tree), "/", "--force")
    assert check(world, "payroll")[0] == 0


def test_a_single_copy_is_not_called_healthy(tmp_path):
    with Regions(tmp_path, REGIONS) as world:
        volume = world.json("volume", "create", "lonely", "--replicate-to", "berlin", "--on-demand", "paris")["id"]
        world.api(world.nodes[0])("PUT", f"/filesystems/{volume}/files/f", content=os.urandom(100_000))
        world.api(world.nodes[1])("GET", f"/filesystems/{volume}/files/f")
        code, (row,) = check(world)
        assert (code, row["content"]["state"], row["content"]["sole_holders"]) == (0, "single_copy", [world.nodes[0].name])
        assert "single copy" in world.cli("doctor", check=False).stdout
        (usage,) = world.get(world.nodes[2], "/v1/usage").json()["filesystems"]
        assert usage["content"]["state"] == "single_copy"
        outside = world.cli("check", "content", "lonely", "--json", node=world.nodes[2])
        assert json.loads(outside.stdout)["filesystems"][0]["content"]["state"] == "single_copy"


def test_a_single_replica_is_reported_before_any_survey(tmp_path):
    with Regions(tmp_path, ["region-1"]) as world:
        for number in range(3):
            world.api(world.nodes[0]).create(f"share{number}", "nfs")
            world.cli("nfs", "ls", f"share{number}")
            content = world.get(world.nodes[0], "/v1/status").json()["content"]
            assert [each["state"] for each in content] == ["single_copy"] * (number + 1)


@pytest.mark.parametrize("client", ["command", "sdk"])
@pytest.mark.long
def test_an_upload_repairs_what_a_read_found_corrupt(tmp_path, client):
    tree, data = tmp_path / "tree", os.urandom(100_000)
    tree.mkdir()
    (tree / "f").write_bytes(data)
    (tree / "g").write_bytes(os.urandom(100_000))
    with Regions(tmp_path, ["berlin"] * 3) as world:
        world.cli("volume", "create", "v")
        world.cli("volume", "put", "v", str(tree), "/d")
        assert world.cli("check", "content", "v", "--at", "99", check=False).returncode == 1
        world.corrupt_everywhere(data)
        wait_for(lambda: check(world, "v")[0] == 0)
        assert world.cli("volume", "get", "v", "/d/f", str(tmp_path / "bad"), check=False).returncode == 1
        if client == "command":
            world.cli("volume", "put", "v", str(tree), "/d", "--force")
        else:
            volume = atoll.Volume.from_name("v", client=atoll.Client(endpoint=world.nodes[0].address, token=world.token))
            with volume.batch_upload(force=True) as batch:
                batch.put_directory(tree, "/d")
        world.cli("volume", "get", "v", "/d/f", str(tmp_path / "good"))
        assert (tmp_path / "good").read_bytes() == data


def test_a_new_file_is_not_deduplicated_against_a_corrupt_copy(tmp_path):
    (tmp_path / "f").write_bytes(data := os.urandom(100_000))
    with Regions(tmp_path, ["berlin"]) as world:
        for name in ("old", "new"):
            world.cli("volume", "create", name)
        world.cli("volume", "put", "old", tmp_path / "f", "/f")
        world.corrupt_everywhere(data)
        world.cli("volume", "put", "new", tmp_path / "f", "/f")
        world.restart(world.nodes[0])
        world.cli("volume", "get", "new", "/f", tmp_path / "copy")
        assert (tmp_path / "copy").read_bytes() == data


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(("source", "clone"), [("volume", "nfs"), ("volume", "volume"), ("nfs", "nfs")])
def test_a_clone_replaces_corrupt_copies_before_its_source_is_deleted(tmp_path, source, clone):
    (tmp_path / "f").write_bytes(data := os.urandom(100_000))
    with Regions(tmp_path, REGIONS, garbage_grace_s=4, upkeep_interval_s=3600) as world:
        berlin, paris, _ = world.nodes
        original = world.json(source, "create", "source")["id"]
        # Another volume gives Paris a copy, even if the source has none there.
        world.cli("volume", "create", "twin")
        world.cli("volume", "put", "twin", tmp_path / "f", "/f", "--wait", "all")
        world.cli(source, "put", "source", tmp_path / "f", "/f")
        world.corrupt_everywhere(data, besides=berlin)
        regions = {"replicate_to": ["paris"]} if clone == "volume" else {}
        world.api(berlin)("POST", f"/filesystems/{original}/clones", json={"name": "copy", "kind": clone, "region": "paris", **regions})
        world.cli(source, "delete", "source", "--yes")
        world.cli("volume", "delete", "twin", "--yes")
        world.collect_until(lambda: world.stored([berlin]) == [0])
        world.cli(clone, "get", "copy", "/f", tmp_path / "got", node=paris)
        assert (tmp_path / "got").read_bytes() == data


@pytest.mark.long
def test_an_interrupted_clone_does_not_pass_for_intact(tmp_path):
    (tmp_path / "f").write_bytes(os.urandom(100_000))
    with Regions(tmp_path, REGIONS) as world, ThreadPoolExecutor() as pool:
        ohio = world.nodes[2]
        world.cli("nfs", "create", "source")
        world.cli("nfs", "put", "source", tmp_path / "f", "/f")
        # The clone waits for Ohio until its node is killed.
        ohio.process.send_signal(signal.SIGSTOP)
        cloning = pool.submit(world.cli, "nfs", "clone", "source", "copy", "--to", "volume", "--durability", "all", check=False)
        wait_for(lambda: '"copy"' in world.cli("volume", "list", "--json").stdout)
        world.kill()
        assert cloning.result().returncode == 1
        world.start().wait_for_members()
        wait_for(lambda: "still being cloned" in str(check(world, "copy")[1]))
        assert check(world, "copy")[0] == 1


@pytest.mark.long
def test_a_region_that_stores_nothing_blocks_nothing(tmp_path):
    with Regions(tmp_path, REGIONS) as world:
        ohio = world.nodes[2]
        volume = world.json("volume", "create", "v", "--on-demand", "ohio")["id"]
        world.api(world.nodes[0])("PUT", f"/filesystems/{volume}/files/f", content=(data := os.urandom(100_000)))
        world.cli("volume", "clone", "v", "inside")

        def lose_ohio():
            ohio.kill()
            wait_for(lambda: world.get(world.nodes[0], "/v1/members").json()["members"][2]["status"] == "dead")

        lose_ohio()
        world.cli("volume", "clone", "v", "copy")
        exclusion = world.cli("volume", "regions", "inside", "--replicate-to", "berlin,paris", "--on-demand", "none", "--wait")
        assert "ohio has unreachable nodes" in exclusion.stderr
        world.restart(ohio)
        wait_for(lambda: world.cli("volume", "get", "copy", "/f", str(tmp_path / "f"), node=ohio, check=False).returncode == 0)
        assert (tmp_path / "f").read_bytes() == data

        lose_ohio()
        world.cli("node", "remove", str(ohio.id), "--force", "--yes")
        world.cli("volume", "regions", "v", "--home", "paris", "--wait")
        world.cli("volume", "clone", "v", "later")
        assert world.json("volume", "regions", "later")["on_demand"] == ["ohio"]


@pytest.mark.long
def test_a_region_that_is_down_gets_its_vote_in_a_new_volume(tmp_path):
    with Regions(tmp_path, ["berlin", "berlin", "paris", "ohio"]) as world:
        lose(world, ohio := world.nodes[3])
        assert ohio.id in world.json("volume", "create", "v")["voters"]
        world.cli("volume", "put", "v", "-", "/f", input=FILES["/large"])
        world.cli("volume", "clone", "v", "copy")
        assert world.cli("volume", "clone", "v", "everywhere", "--durability", "all", "--timeout", 5, check=False).returncode == 1
        world.restart(ohio)
        wait_for(lambda: world.cli("volume", "get", "copy", "/f", "-", node=ohio, check=False).stdout == FILES["/large"])


def test_a_volume_does_not_move_to_a_region_that_has_been_down_since_the_start(tmp_path):
    with Regions(tmp_path, REGIONS) as world:
        world.cli("volume", "create", "v", "--replicate-to", "berlin")
        for node in world.nodes:
            node.kill()
        for node in world.nodes[:2]:
            node.start()
        wait_for(lambda: world.cli("volume", "ls", "v", check=False).returncode == 0)
        assert "no node is up" in world.cli("volume", "regions", "v", "--replicate-to", "ohio", check=False).stderr
        assert world.json("volume", "regions", "v")["replicate_to"] == ["berlin"]


@pytest.mark.long
def test_a_volume_without_a_replicated_region_names_the_remedy(tmp_path):
    with Regions(tmp_path, REGIONS) as world:
        ohio, source = world.nodes[2], tmp_path / "f"
        source.write_bytes(os.urandom(100_000))
        world.cli("volume", "create", "v", "--replicate-to", "ohio", "--on-demand", "berlin")
        world.cli("volume", "put", "v", __file__, "/first")
        world.cli("volume", "get", "v", "/first", str(tmp_path / "first"))
        ohio.kill()
        wait_for(lambda: world.get(world.nodes[0], "/v1/members").json()["members"][2]["status"] == "dead")
        world.cli("node", "recover", str(ohio.id), "--yes")
        assert "--replicate-to" in world.cli("doctor", check=False).stdout
        assert "--replicate-to" in world.cli("volume", "put", "v", str(source), "/f", check=False).stderr
        world.cli("volume", "regions", "v", "--replicate-to", "berlin", "--wait")
        world.cli("volume", "put", "v", str(source), "/f")


@pytest.mark.long
def test_lost_content_of_an_old_version_does_not_hold_back_new_ones(tmp_path):
    (tmp_path / "f").write_bytes(data := os.urandom(100_000))
    with Regions(tmp_path, ["berlin"]) as world:
        world.cli("volume", "create", "v")
        world.cli("volume", "put", "v", tmp_path / "f", "/f")
        world.cli("volume", "rm", "v", "/f")
        time.sleep(2)
        world.corrupt_everywhere(data)
        assert world.cli("volume", "get", "v", "/f", tmp_path / "bad", "--at", 1, check=False).returncode == 1
        world.restart(world.nodes[0])

        def current():
            return world.json("volume", "watch", "v", "--count", 1)["version"]

        assert current() == 2
        world.cli("volume", "put", "v", "-", "/g", input="new")
        wait_for(lambda: current() == 3)
