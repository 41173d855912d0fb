"""`atoll node recover`: "A majority is lost" in docs/guides/recover.md."""

import contextlib
import errno
import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from http_api import API
from runbooks import FILES, check_stored, lose, refusal, replica, store, wait_for_voters, wait_until_healthy

VERSION_GAP = 1_000_000
RECOVER = ("node", "recover", "node-2", "node-3")


def versions(deployment, name="data", **options):
    """Newest first."""
    return [(version["version"], version["digest"]) for version in deployment.json("volume", "history", name, **options)["versions"]]


def members(deployment):
    return {node["name"] for node in deployment.get(deployment.nodes[0], "/v1/nodes").json()["nodes"] if node["state"] != "removed"}


def outages(deployment):
    return {outage["subject"]: outage["state"] for outage in deployment.get(deployment.nodes[0], "/v1/status").json()["outages"]}


def fence(deployment):
    return deployment.nodes[0].directory / "data/fenced.json"


def variables(deployment):
    return {**os.environ, "ATOLL_ENDPOINT": deployment.nodes[0].address, "ATOLL_TOKEN": deployment.token}


@pytest.fixture
def deployment(deploy):
    """Three regions of one node each, and the volume `data`."""
    deployment = deploy(3).start()
    deployment.cli("volume", "create", "data")
    store(deployment, "volume", "data")
    return deployment


@pytest.mark.long
def test_a_cluster_is_rebuilt_from_its_last_node(deployment):
    survivor, *lost = deployment.nodes
    volume = deployment.json("volume", "list")["filesystems"][0]["id"]
    deployment.cli("nfs", "create", "payroll", "--primary", "region-3")
    deployment.cli("nfs", "create", "local", "--primary", "region-1")
    store(deployment, "nfs", "local")
    before = versions(deployment)

    assert "node-2: it is running" in refusal(deployment, *RECOVER, "--yes")
    assert "node-9: there is no such node" in refusal(deployment, "node", "recover", "node-9", "--yes")
    assert "There is nothing to rebuild." in deployment.cli("node", "recover").stdout
    lose(deployment, *lost)
    assert "node-3: it does not answer" in refusal(deployment, "node", "recover", "node-2", "--yes")
    assert "add --yes" in refusal(deployment, *RECOVER, code=2)
    plan = deployment.cli(*RECOVER, "--dry-run", "--yes").stdout
    for line in (
        "Remove for good: node-2, node-3.",
        "Rebuild the catalog from node-1.",
        "Rebuild volume 'main/data' from node-1.",
        "No replica of network file system 'main/payroll' survives.",
        "Nothing was changed.",
    ):
        assert line in plan
    assert "main/local" not in plan
    assert members(deployment) == {"node-1", "node-2", "node-3"}
    assert outages(deployment) == dict.fromkeys(["the catalog", "volume 'data'", "network file system 'payroll'"], "waiting")
    assert not fence(deployment).exists()

    report = deployment.cli(*RECOVER, "--yes").stdout
    assert "Rebuilt 2 Raft groups." in report
    assert "No replica of network file system 'main/payroll' survives." in report
    assert members(deployment) == {"node-1"}
    assert outages(deployment) == {"network file system 'payroll'": "lost"}
    check_stored(deployment, "volume", "data")
    check_stored(deployment, "nfs", "local")
    rebuilt, *kept = versions(deployment)
    assert kept == before
    assert rebuilt[0] >= before[0][0] + VERSION_GAP
    later = {"/later": FILES["/large"][::-1]}
    store(deployment, "volume", "data", later)
    after = versions(deployment)
    assert after[0][0] == rebuilt[0] + 1
    deployment.cli("nfs", "delete", "payroll", "--yes")
    assert "There is nothing to rebuild." in deployment.cli(*RECOVER, "--yes").stdout

    survivor.kill()
    survivor.start()
    wait_for(survivor.is_ready)
    check_stored(deployment, "volume", "data", FILES | later)

    # Together, the lost nodes are a majority of the former voters.
    for node in lost:
        node.start()
    for node in lost:
        assert node.process.wait(120) != 0
        assert "was removed from the cluster" in node.log
    assert members(deployment) == {"node-1"}
    assert versions(deployment) == after

    new = [deployment.join(node.region) for node in lost]
    for filesystem in (None, volume):
        wait_for_voters(deployment, filesystem, [survivor, *new])
    store(deployment, "volume", "data", {"/last": "redundant again"}, node=new[0])
    check_stored(deployment, "volume", "data", FILES | later | {"/last": "redundant again"}, node=new[1])
    wait_until_healthy(deployment)


@pytest.mark.long
@pytest.mark.parametrize("step", ["fenced", "catalog rebuilt", "nodes removed"])
def test_a_killed_recovery_is_resumed(deployment, step):
    survivor, *lost = deployment.nodes
    before = versions(deployment)
    lose(deployment, *lost)
    is_reached = {
        "fenced": fence(deployment).exists,
        "catalog rebuilt": lambda: replica(deployment, survivor, None)["voters"] == [survivor.id],
        "nodes removed": lambda: members(deployment) == {survivor.name},
    }[step]
    with subprocess.Popen([os.environ["ATOLL_BINARY"], *RECOVER, "--yes"], env=variables(deployment)) as command:
        try:
            # Without a pause between attempts, because a step takes milliseconds.
            while not is_reached():
                assert command.poll() is None or is_reached()
        finally:
            command.kill()

    deployment.cli(*RECOVER, "--yes")
    assert members(deployment) == {survivor.name}
    check_stored(deployment, "volume", "data")
    assert versions(deployment)[1:] == before
    store(deployment, "volume", "data", {"/later": "written"})
    wait_until_healthy(deployment)


@contextlib.contextmanager
def mounted(deployment, node, point):
    point.mkdir()
    deployment.cli("mount", "volume/data", point, "--on-unreachable", "fail", "--timeout", 3, node=node)
    try:
        yield point
    finally:
        deployment.cli("unmount", point, "--lazy", check=False)


@contextlib.contextmanager
def opened(path):
    handle = os.open(path, os.O_RDONLY)
    try:
        yield handle
    finally:
        with contextlib.suppress(OSError):
            os.close(handle)


def is_right_or_fails(read, content):
    try:
        return read() == content.encode()
    except OSError as error:
        print(error)
        return error.errno in (errno.EIO, errno.ESTALE, errno.ETIMEDOUT)


@pytest.mark.parametrize("waiting", [False, True])
@pytest.mark.long(waiting=False)
def test_content_written_in_the_outage_is_committed_after_the_recovery(deployment, tmp_path, waiting):
    survivor, *lost = deployment.nodes
    point, content = tmp_path / "mnt", os.urandom(50_000).hex()
    point.mkdir()
    deployment.cli("mount", "volume/data", point, "--commit-every", 0, node=survivor)
    try:
        (point / "small").stat()
        lose(deployment, *lost)
        (point / "staged").write_text(content)
        with ThreadPoolExecutor() as pool:
            if waiting:
                pool.submit(deployment.cli, "volume", "commit", point, check=False)
            deployment.cli(*RECOVER, "--yes")
            deployment.cli("volume", "commit", point)
        check_stored(deployment, "volume", "data", FILES | {"/staged": content})
    finally:
        deployment.cli("unmount", point, "--lazy", check=False)


@pytest.mark.long
def test_a_mount_on_the_survivor_continues(deployment, tmp_path):
    survivor, *lost = deployment.nodes
    with mounted(deployment, survivor, tmp_path / "mnt") as point, opened(point / "large") as handle:
        lose(deployment, *lost)
        (point / "staged").write_text("during the outage")
        deployment.cli(*RECOVER, "--yes")
        store(deployment, "volume", "data", {"/later": "after the recovery"})
        assert os.pread(handle, 1 << 20, 0).decode() == FILES["/large"]
        deployment.cli("volume", "commit", point)
        files = FILES | {"/staged": "during the outage", "/later": "after the recovery"}
        check_stored(deployment, "volume", "data", files)
        deployment.cli("volume", "reload", point)
        assert {f"/{path.name}": path.read_text() for path in point.iterdir()} == files


@pytest.mark.long
def test_a_mount_that_saw_lost_commits_never_returns_wrong_data(deployment, tmp_path):
    """It finds a new node at its node's address. Files created after the recovery must not stand in for those it has open."""
    survivor, *lost = deployment.nodes
    doomed, later = ({f"/{word}-{index}": f"{word} {index} " * 20_000 for index in range(3)} for word in ("doomed", "reborn"))
    survivor.kill()
    for path, content in doomed.items():
        deployment.cli("volume", "put", "data", "-", path, input=content, node=lost[0])
    with mounted(deployment, lost[0], tmp_path / "mnt") as point, contextlib.ExitStack() as stack:
        handles = {path: stack.enter_context(opened(point / path[1:])) for path in doomed}
        deployment.kill()
        survivor.start()
        wait_for(lambda: deployment.cli(*RECOVER, "--dry-run", check=False).returncode == 0)
        deployment.cli(*RECOVER, "--yes")
        store(deployment, "volume", "data", later)
        new = deployment.join(lost[0].region, host=lost[0].host)
        check_stored(deployment, "volume", "data", FILES | later, node=new)
        for path, handle in handles.items():
            assert is_right_or_fails(lambda handle=handle: os.pread(handle, 1 << 20, 0), doomed[path]), path
        for path, content in FILES.items():
            assert is_right_or_fails((point / path[1:]).read_bytes, content), path
    stored = {entry["filename"] for entry in deployment.json("volume", "ls", "data")["entries"]}
    assert stored == set(FILES | later)


@pytest.mark.long
def test_uploading_again_repairs_content_that_only_the_lost_nodes_had(deployment, tmp_path):
    survivor = deployment.nodes[0]
    (tmp_path / "tree").mkdir()
    files = {"/tree/medium": FILES["/large"][:40_001], "/tree/large": FILES["/large"][::-1]}
    for path, content in files.items():
        (tmp_path / path[1:]).write_text(content)
    deployment.cli("volume", "put", "data", tmp_path / "tree", "/tree", "--wait", "all")
    deployment.kill()
    # As if the survivor had applied the commits, and not yet fetched their chunks.
    shutil.rmtree(survivor.directory / "data/chunks")
    survivor.start()
    wait_for(lambda: deployment.cli(*RECOVER, "--dry-run", check=False).returncode == 0)
    report = deployment.cli(*RECOVER, "--yes").stdout
    check_stored(deployment, "volume", "data", {"/small": FILES["/small"]})
    for path in files:
        refusal(deployment, "volume", "get", "data", path, "-", "--timeout", 5)
    deployment.cli("volume", "put", "data", tmp_path / "tree", "/tree", "--force")
    check_stored(deployment, "volume", "data", files)
    # The restarted survivor may learn of the volume only from the rebuilt catalog.
    assert "Rebuild volume 'main/data' from node-1." in report
    assert "fails with an I/O error" in report


@pytest.mark.long
def test_a_volume_that_a_forced_removal_ended_is_rebuilt_without_names(deployment):
    first, second, lost = deployment.nodes
    deployment.cli("volume", "create", "regional", "--home", lost.region, "--durability", "region")
    store(deployment, "volume", "regional")
    before = versions(deployment)
    lose(deployment, lost)
    assert "volume 'regional'" in deployment.cli("node", "remove", lost.name, "--force", "--yes").stderr
    wait_for(lambda: outages(deployment) == {"volume 'regional'": "lost"})

    report = deployment.cli("node", "recover", "--yes").stdout
    assert "Rebuild volume 'main/regional' from node-" in report
    assert "Rebuilt 1 Raft group." in report
    store(deployment, "volume", "regional", {"/later": "written"})
    for node in (first, second):
        check_stored(deployment, "volume", "regional", FILES | {"/later": "written"}, node=node)
    assert versions(deployment, "regional")[0][0] > VERSION_GAP
    assert versions(deployment) == before
    wait_until_healthy(deployment)


@pytest.mark.long
@pytest.mark.parametrize("survivor_is_up", [True, False])
def test_founders_that_return_empty_do_not_harm_a_survivor(deployment, survivor_is_up):
    founders, survivor = list(deployment.nodes), deployment.join("region-1")
    API(survivor.address, deployment.token).create("kept", replicas_per_region=2)
    store(deployment, "volume", "kept", node=survivor)
    check_stored(deployment, "volume", "kept", node=survivor)
    wait_for((survivor.directory / "data/peers.json").exists)
    deployment.kill()
    for node in founders:
        shutil.rmtree(node.directory / "data")
    if survivor_is_up:
        survivor.start()
    for node in founders:
        node.start()
    if not survivor_is_up:
        # Nobody can tell them that the cluster exists, so they found another, whose groups have the same numbers.
        for node in founders:
            wait_for(node.is_ready)
        for name in ("first", "second", "third"):
            deployment.cli("volume", "create", name)
            store(deployment, "volume", name, {"/small": name})
        survivor.start()
    for node in founders:
        assert node.process.wait(timeout=90) == 1
        assert "joined with another data directory" in node.log
    lose(deployment, *founders)
    deployment.cli("node", "recover", *(node.name for node in founders), "--yes", node=survivor)
    assert {each["name"] for each in deployment.json("volume", "list", node=survivor)["filesystems"]} <= {"data", "kept"}
    check_stored(deployment, "volume", "kept", node=survivor)
