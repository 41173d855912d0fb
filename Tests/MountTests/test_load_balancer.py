"""Every client through round-robin haproxy, from a network in which no node can be reached."""

import fcntl
import json
import os
import random
import shutil
import sys

import pytest

from clusters import running_cluster, wait_for
from haproxy import balancing
from mounts import HOME, MANUAL, files_in, is_mounted, sync

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("haproxy"), reason="needs root and haproxy")

SDK_PROGRAM = """
import io, sys, atoll
volume = atoll.Volume.from_name(sys.argv[1])
with volume.batch_upload() as batch:
    for number in range(9):
        batch.put_file(io.BytesIO(b"%d" % number), f"/{number}")
print(*(b"".join(volume.read_file(f"/{number}")).decode() for number in range(9)))
"""


@pytest.fixture(scope="module")
def cluster(cluster, tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("region") / "cluster", regions=[HOME], nodes_per_region=3) as region:
        yield region


@pytest.fixture(scope="module", params=["tcp", "http"])
def mode(request):
    return request.param


@pytest.fixture(scope="module")
def clients(cluster, mode, tmp_path_factory):
    with balancing(cluster, mode, tmp_path_factory.mktemp("haproxy")) as running:
        yield running


def mount(clients, filesystem, *options):
    """Returns the mount point, the mount's process and the path of its log."""
    point = filesystem._new_point()
    with open(log := point.with_suffix(".log"), "w") as file:
        process = clients.start("mount", f"{filesystem.kind}/{filesystem.name}", point, "--foreground", *options, stderr=file)
    filesystem.processes.append(process)
    wait_for(lambda: is_mounted(point) or process.poll() is not None)
    assert process.poll() is None, log.read_text()
    return point, process, log


def test_put_and_get(clients, filesystem, tmp_path):
    (tree := tmp_path / "tree").mkdir()
    for number in range(40):
        (tree / str(number)).write_bytes(random.randbytes(9_000_000 if number == 0 else 20_000))
    clients.cli(filesystem.kind, "put", filesystem.name, tree, "/tree")
    clients.cli(filesystem.kind, "get", filesystem.name, "/tree", tmp_path / "copy")
    assert files_in(tmp_path / "copy") == files_in(tree)


def test_commands_about_the_cluster_reach_every_node(cluster, clients):
    expected = {node["name"]: node["pid"] for node in cluster.nodes}
    for _ in range(3):
        nodes = json.loads(clients.cli("status", "--json").stdout)["nodes"]
        assert {node["name"]: node["pid"] for node in nodes if node["state"] == "ready"} == expected
    assert [node["state"] for node in json.loads(clients.cli("gc", "--json").stdout)["nodes"]] == ["done"] * 3


def test_a_login_link_works_once_on_any_node(clients, tmp_path):
    def status(link):
        return clients.run("curl", "-s", "--noproxy", "*", "-L", "-b", "", "-o", tmp_path / "page", "-w", "%{http_code}", link).stdout

    for _ in range(3):
        [link] = [word for word in clients.cli("dashboard", "--print-url").stdout.split() if "/login?" in word]
        assert (status(link), status(link)) == ("200", "401")


def test_the_python_sdk(clients, volume):
    assert clients.run(sys.executable, "-c", SDK_PROGRAM, volume.name).stdout.split() == list("012345678")


def test_a_mount_keeps_its_session(clients, filesystem):
    point, _, log = mount(clients, filesystem)
    expected = {f"file-{number}": random.randbytes(30_000) for number in range(30)}
    for name, content in expected.items():
        (point / name).write_bytes(content)
    if filesystem.kind == "volume":
        for _ in range(3):
            clients.cli("volume", "commit", point)
            clients.cli("volume", "reload", point)
    assert files_in(point) == expected
    clients.cli("unmount", point)
    assert filesystem.published() == expected
    assert "no longer serves" not in log.read_text()


@pytest.mark.long
def test_a_mount_survives_the_loss_of_each_node(cluster, nodes, clients, filesystem):
    point, _, log = mount(clients, filesystem)
    with open(point / "log", "ab", buffering=0) as file:
        if filesystem.kind == "nfs":
            fcntl.flock(file, fcntl.LOCK_EX)
        for name in nodes:
            file.write(b"before ")
            os.fsync(file.fileno())
            cluster.cli("fault", "kill", name)
            try:
                file.write(b"during ")
                os.fsync(file.fileno())
            finally:
                cluster.cli("fault", "restart", name)
            wait_for(lambda: all(node.http.get(f"http://{node.address}/readyz").is_success for node in nodes.values()))
    clients.cli("unmount", point)
    assert filesystem.published() == {"log": b"before during " * 3}
    assert "now serves this mount" in log.read_text() and "were lost" not in log.read_text()


@pytest.mark.long(mode="tcp")
def test_a_killed_mount_is_recovered(clients, volume):
    point, process, _ = mount(clients, volume, *MANUAL)
    with open(point / "kept", "wb") as file:
        file.write(b"synced")
        file.flush()
        os.fsync(file.fileno())
    process.kill()
    process.wait()
    clients.cli("unmount", point)
    assert volume.published() == {"kept": b"synced"}


@pytest.mark.long(mode="tcp")
def test_other_nodes_forward_a_session_whose_node_gets_no_connections(cluster, nodes, mode, filesystem, tmp_path):
    first, *others = [node.address for node in nodes.values()]
    with balancing(cluster, mode, tmp_path, [first, *(f"{other} backup" for other in others)]) as clients:
        point, _, log = mount(clients, filesystem)
        (point / "before").write_bytes(b"x" * 300_000)
        sync(point)
        clients.control("disable server atoll/n0; shutdown sessions server atoll/n0")
        (point / "after").write_bytes(b"y" * 300_000)
        assert files_in(point) == {"before": b"x" * 300_000, "after": b"y" * 300_000}
        clients.cli("unmount", point)
    assert filesystem.published() == {"before": b"x" * 300_000, "after": b"y" * 300_000}
    # On a network file system, a new session fences a change that the closed connection has left unanswered.
    needs_fence = filesystem.kind == "nfs" and "outcome unknown" in log.read_text()
    assert needs_fence or "no longer serves" not in log.read_text()
