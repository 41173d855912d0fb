"""Mounts in a region of three nodes, where another node takes over while the first may still be alive."""

import fcntl
import json
import os
import signal
import time

import httpx
import pytest

from clusters import running_cluster, wait_for
from descriptors import outcome
from http_api import apis
from mounts import HOME, HOME_NODE, MANUAL, Filesystem, repeating, together


class Region:
    def __init__(self, cluster, nodes, directory):
        self.cluster, self.nodes, self.directory, self.created = cluster, nodes, directory, []

    def create(self, kind):
        self.created.append(Filesystem(self.cluster, {HOME_NODE: self.nodes[1]}, kind, f"data{len(self.created)}", self.directory, []))
        return self.created[-1]

    def through(self, node):
        """The options that make a mount use this node."""
        return "--endpoint", self.cluster.nodes[node - 1]["endpoints"]["http"], "--token-file", self.cluster.directory / "admin-token"

    def signal(self, node, number):
        os.kill(json.loads((self.cluster.directory / f"nodes/{HOME}-{node}/node.json").read_text())["pid"], number)

    def restart(self):
        self.cluster.cli("up", "--detach")
        for api in self.nodes.values():
            wait_for(lambda api=api: all(member["status"] == "alive" for member in api("GET", "/members").json()["members"]))


@pytest.fixture(scope="module")
def three(cluster, tmp_path_factory):
    """Depends on `cluster`, which prepares the environment."""
    directory = tmp_path_factory.mktemp("three")
    with running_cluster(directory / "cluster", regions=[HOME], nodes_per_region=3) as own, apis(own) as nodes:
        yield Region(own, nodes, directory)


@pytest.fixture
def region(three):
    yield three
    three.restart()
    three.created[-1].close()


@pytest.mark.long
@pytest.mark.parametrize("node", [1, pytest.param(2, marks=pytest.mark.long), pytest.param(3, marks=pytest.mark.long)])
def test_a_paused_node_does_not_apply_old_requests_when_it_resumes(region, node):
    share = region.create("nfs")
    point, other = share.mount(*region.through(node), region=HOME), share.mount(*region.through(node % 3 + 1), region=HOME)
    for name in ("truncated", "recreated", "locked"):
        (point / name).mkdir()
        (point / name / "file").write_bytes(b"old")

    def truncate():
        truncated.truncate(0)
        truncated.write(b"new")
        os.fsync(truncated)

    def recreate():
        (point / "recreated/file").unlink()
        (point / "recreated/file").write_bytes(b"new")

    with open(point / "truncated/file", "r+b", 0) as truncated, open(point / "locked/file", "r+b", 0) as locked:
        fcntl.flock(locked, fcntl.LOCK_EX)
        (point / "recreated/file").stat()
        region.signal(node, signal.SIGSTOP)
        try:
            together(truncate, recreate)
        finally:
            region.signal(node, signal.SIGCONT)
        # The node reads its old requests first, and has proposed them by the time that it completes a new one.
        wait_for(lambda: region.nodes[node].http.put(f"{share.url}/files/marker", content=b"marker").is_success)
        with open(other / "locked/file", "r+b", 0) as rival:
            assert outcome(fcntl.flock, rival, fcntl.LOCK_EX | fcntl.LOCK_NB) == "EAGAIN"
        locked.write(b"new")
    assert share.published() == {"marker": b"marker", **{f"{name}/file": b"new" for name in ("truncated", "recreated", "locked")}}


@pytest.mark.long
def test_writers_only_pause_while_each_node_stops_in_turn(region):
    share = region.create("nfs")
    points = [share.mount(*region.through(node), region=HOME) for node in (1, 2)]
    record = b"x" * 9_001
    files = [open(point / f"{point.name}-{number}", "wb", 0) for point in points for number in range(3)]  # noqa: SIM115

    def write(file):
        for _ in range(5):
            file.write(record)
            time.sleep(0.02)
        os.fsync(file)

    with repeating(*[lambda file=file: write(file) for file in files]):
        for node in (1, 2, 3):
            region.signal(node, signal.SIGTERM)
            wait_for(lambda node=node: not is_serving(region.nodes[node]))
            region.restart()
    sizes = {os.path.basename(file.name): file.tell() for file in files}
    for file in files:
        file.close()
    assert {name: (len(content), content.count(b"x")) for name, content in share.published().items()} == {
        name: (size, size) for name, size in sizes.items()
    }


def is_serving(api):
    try:
        api.http.get("/members")
    except httpx.TransportError:
        return False
    return True


def test_a_journal_outlasts_a_recovery_that_the_quota_refuses(region, tmp_path, monkeypatch):
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    volume, content = region.create("volume"), os.urandom(300_000)
    point, process = volume.mount_in_foreground(*MANUAL, *region.through(2), region=HOME)
    with open(point / "file", "wb", 0) as file:
        file.write(content)
        os.fsync(file)
    process.kill()
    process.wait()
    region.cluster.cli("fault", "kill", f"{HOME}-2")
    region.restart()
    region.cluster.cli("volume", "configure", volume.name, "--quota-bytes", "100KiB")
    assert region.cluster.cli("unmount", point, check=False).returncode == 1
    region.cluster.cli("volume", "configure", volume.name, "--quota-bytes", "1MiB")
    region.cluster.cli("unmount", point)
    assert volume.published() == {"file": content}
