"""What nodes serve after a restart or in a new replica, and how they stop."""

import contextlib
import http.client
import os
import signal
import subprocess
import time

import pytest

from clusters import wait_for
from regional import MIB, Regions
from runbooks import check_stored, lose, refusal, replica, store


@pytest.mark.long
def test_a_killed_node_keeps_its_version_without_a_majority(deploy):
    deployment = deploy(3).start()
    volume, last = deployment.json("volume", "create", "data")["id"], deployment.nodes[2]
    # A later entry would carry the commit index to the disk.
    time.sleep(3)
    store(deployment, "volume", "data")
    check_stored(deployment, "volume", "data", node=last)
    # The commit index is saved once a second.
    time.sleep(5)
    deployment.kill()
    last.start()
    wait_for(lambda: last.is_ready() and replica(deployment, last, volume))
    check_stored(deployment, "volume", "data", node=last)


@pytest.mark.long
def test_a_replica_that_never_met_a_leader_does_not_serve_an_empty_volume(tmp_path):
    with Regions(tmp_path, ["berlin", "paris", "ohio"]) as world:
        berlin, _, ohio = world.nodes
        volume = world.json("volume", "create", "data", "--replicate-to", "ohio", node=ohio)["id"]
        store(world, "volume", "data", node=ohio)
        # The first change is refused until the replicas have started.
        wait_for(lambda: world.cli("volume", "regions", "data", "--on-demand", "paris", "--wait", check=False).returncode == 0)
        lose(world, ohio)
        world.cli("volume", "regions", "data", "--replicate-to", "ohio,berlin")
        wait_for(lambda: replica(world, berlin, volume))
        assert "has not caught up" in refusal(world, "volume", "get", "data", "/", tmp_path / "copy")
        ohio.start()
        world.cli("volume", "regions", "data", "--wait")
        check_stored(world, "volume", "data")


@pytest.mark.long
def test_restarted_nodes_meet_although_their_seeds_are_down(deploy):
    deployment = deploy(3).start()
    founders, joiner = list(deployment.nodes), deployment.join("region-1")
    joiner.config["seeds"] = joiner.config["seeds"][:1]
    wait_for(lambda: len(deployment.json("status", node=founders[2])["nodes"]) == 4)
    for node in deployment.nodes:
        node.process.terminate()
        node.process.wait()
    for node in (founders[2], joiner):
        node.start()
    wait_for(joiner.is_ready)

    def alive():
        return {each["id"] for each in deployment.get(joiner, "/v1/members").json()["members"] if each["status"] == "alive"}

    wait_for(lambda: alive() == {founders[2].id, joiner.id})


def test_a_node_stops_during_an_upload_through_it(tmp_path):
    with Regions(tmp_path, ["berlin"] * 3) as world:
        share = world.json("nfs", "create", "share")["id"]
        number = wait_for(lambda: (replica(world, world.nodes[0], share) or {}).get("leader"))
        leader = next(node for node in world.nodes if node.id == number)
        variables = {**os.environ, "ATOLL_ENDPOINT": leader.address, "ATOLL_TOKEN": world.token}
        command = [os.environ["ATOLL_BINARY"], "nfs", "put", "share", "/dev/stdin", "/endless"]
        with (
            subprocess.Popen(["cat", "/dev/urandom"], stdout=subprocess.PIPE) as source,
            subprocess.Popen(command, env=variables, stdin=source.stdout, stderr=subprocess.DEVNULL) as upload,
        ):
            try:
                wait_for(lambda: sum(path.stat().st_size for path in leader.directory.rglob("*.pack")) > 4 * MIB)
                leader.process.terminate()
                assert leader.process.wait(timeout=45) == 0
                assert upload.wait(timeout=45) != 0
            finally:
                upload.kill()
                source.kill()


@pytest.mark.long
@pytest.mark.parametrize("kind", ["nfs", "volume"])
def test_an_upload_does_not_outlast_a_pause_of_its_node(deploy, kind):
    deployment = deploy().start()
    node, path = deployment.nodes[0], f"/v1/filesystems/{deployment.json(kind, 'create', 'data')['id']}/files/file"
    headers = {"Authorization": f"Bearer {deployment.token}", "Content-Length": str(8 * MIB + 1), "atoll-timeout-ms": "5000"}
    with contextlib.closing(http.client.HTTPConnection(node.address, timeout=60)) as upload:
        upload.request("PUT", path, os.urandom(8 * MIB), headers)
        wait_for(lambda: sum(pack.stat().st_size for pack in node.directory.rglob("*.pack")) > MIB)
        # A write in progress would time out by itself.
        time.sleep(2)
        node.process.send_signal(signal.SIGSTOP)
        upload.send(b"x")
        time.sleep(6)
        node.process.send_signal(signal.SIGCONT)
        assert upload.getresponse().status == 504
    assert deployment.cli(kind, "get", "data", "/file", "-", check=False).returncode == 1


@pytest.mark.long
def test_changes_that_wait_at_a_paused_node_are_not_made(deploy):
    deployment = deploy(3).start()
    primary, node = deployment.nodes[:2]
    share = deployment.json("nfs", "create", "data", "--primary", primary.config["node"]["region"])["id"]
    headers = {"Authorization": f"Bearer {deployment.token}", "atoll-timeout-ms": "5000"}

    def begin(target, method, name, body=None, **more):
        connection = http.client.HTTPConnection(target.address, timeout=60)
        connection.request(method, f"/v1/filesystems/{share}/files/{name}?force=true", body, headers | more)
        return connection

    def finish(connection):
        with contextlib.closing(connection):
            response = connection.getresponse()
            return response.status, response.read()

    names = ["forwarded", "deleted", "replaced"]
    for name in names:
        assert finish(begin(node, "PUT", name, b"kept"))[0] == 200
    late = [begin(node, "PUT", "forwarded", b"la", **{"Content-Length": "4", "atoll-node": str(primary.id)})]
    time.sleep(2)
    node.process.send_signal(signal.SIGSTOP)
    late[0].send(b"te")
    late += [begin(node, "DELETE", "deleted"), begin(node, "PUT", "replaced", b"late")]
    time.sleep(6)
    node.process.send_signal(signal.SIGCONT)
    assert [finish(connection)[0] in (503, 504) for connection in late] == [True] * 3
    assert [finish(begin(primary, "GET", name)) for name in names] == [(200, b"kept")] * 3
    wait_for(lambda: finish(begin(node, "PUT", "replaced", b"next"))[0] == 200)


@pytest.mark.long
def test_a_returning_node_does_not_turn_its_region_back(tmp_path):
    with Regions(tmp_path, ["berlin", "berlin", "paris", "ohio", "tokyo"]) as world:
        steady, returning, *others = world.nodes
        volume = world.api(steady).create("data", replicas_per_region=2).rpartition("/")[2]
        wait_for(lambda: (replica(world, returning, volume) or {}).get("leader"))
        time.sleep(3)
        lose(world, returning)
        store(world, "volume", "data")
        check_stored(world, "volume", "data")
        lose(world, *others)
        returning.start()
        wait_for(lambda: returning.is_ready() and replica(world, returning, volume))
        # Its first report arrives within this time.
        time.sleep(4)
        check_stored(world, "volume", "data")
        check_stored(world, "volume", "data", node=returning)


@pytest.mark.long
def test_a_replaced_node_that_returns_to_an_isolated_region_relays_to_its_neighbour(tmp_path):
    with Regions(tmp_path, ["berlin", "berlin", "paris", "ohio", "tokyo"], replica_grace_s=5) as world:
        volume = world.json("volume", "create", "data", "--home", "berlin")
        returning, neighbour = sorted(world.members("berlin"), key=lambda node: node.id not in volume["voters"])
        world.cli("volume", "put", "data", "-", "/f", "--wait", "all", input="old")
        # The commit index is saved once a second.
        time.sleep(3)
        lose(world, returning)
        wait_for(lambda: neighbour.id in world.get(neighbour, f"/v1/filesystems/{volume['id']}").json()["voters"], timeout=120)
        world.cli("volume", "put", "data", "-", "/f", "--force", input="new", node=neighbour)
        lose(world, *world.nodes[2:])
        returning.start()
        wait_for(returning.is_ready)
        # Its neighbour's first report arrives within this time.
        time.sleep(4)
        assert world.cli("volume", "get", "data", "/f", "-", node=returning).stdout == "new"
