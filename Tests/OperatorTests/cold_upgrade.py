"""Upgrades stopped clusters of releases below the floor to ATOLL_BINARY, as the upgrade guide describes. `make test-upgrade` runs it.

FIRST_ATOLL is the first release, and LEVEL_18_ATOLL a later one that has no stored pages.
"""

import contextlib
import os
import subprocess

import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for
from deployments import atoll
from large_trees import LargeTree, check_files, kill_and_restart_all, segments, snapshots, wait_for_pages
from ledger import Ledger, verify
from links import LinkedRegions
from mounts import is_mounted, run
from regional import MIB, NumberedFiles, Regions
from runbooks import check_stored, refusal, replica, store, wait_until_healthy

FIRST, LEVEL_18 = "FIRST_ATOLL", "LEVEL_18_ATOLL"
#: Enough for a node to store the pages of a tree at once.
LARGE_TREE_FILES = 32_000
#: They add nothing to the chunk stores.
INLINE_FILES = {"/small": "inline"}

pytestmark = pytest.mark.timeout(1200)


@contextlib.contextmanager
def using(release):
    """Nodes and commands that start in the block run the program that this variable names."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ATOLL_BINARY", os.path.abspath(os.environ[release]))
        yield


@contextlib.contextmanager
def old_cluster(release, kind, *arguments, **limits):
    with contextlib.ExitStack() as stack:
        with using(release):
            world = stack.enter_context(kind(*arguments, **limits))
        yield world


def stop(*nodes):
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        assert node.process.wait(timeout=60) == 0, node.log


def start(*nodes):
    for node in nodes:
        node.start()
    for node in nodes:
        wait_for(node.is_ready, timeout=120)


def current_release():
    return atoll("--version").stdout.split()[0]


def wait_until_upgraded(world):
    for node in (node for node in world.nodes if node.is_running):
        wait_for(lambda node=node: httpx.get(f"http://{node.address}/readyz", timeout=60, **PLAIN_HTTP).is_success, timeout=120)
        status = world.get(node, "/v1/status").json()
        assert status["feature_level"] == status["supported_feature_level"] and not status.get("pending_upgrade")


def upgrade(world):
    stop(*world.nodes)
    start(*world.nodes)
    wait_until_upgraded(world)


def check_waiting(world, node, awaited, url):
    """The node must name the awaited nodes, and refuse sessions and changes of the catalog."""
    message = f"it is waiting for {', '.join(each.name for each in awaited)} to start with atoll {current_release()}"
    wait_for(lambda: message in world.get(node, "/v1/status").json().get("pending_upgrade", ""))
    assert node.is_ready() and httpx.get(f"http://{node.address}/readyz", timeout=60, **PLAIN_HTTP).status_code == 503
    [row] = (row for row in world.json("status", node=node, check=False)["nodes"] if row["id"] == node.id)
    assert (row["state"], row["release"]) == ("waiting", current_release())

    def is_refused(path, body):
        error = world.api(node)("POST", path, json=body, expect=503).json()["error"]
        assert error["code"] == "unavailable"
        return error["cause"] == message

    # Another node may answer, and learn later that this one has started.
    wait_for(lambda: message in world.cli("status", node=node, check=False).stdout)
    wait_for(lambda: is_refused(f"{url}/sessions", {}) and is_refused("/filesystems", {"kind": "volume", "name": "early"}))
    wait_for(lambda: message in refusal(world, "volume", "ls", "data", node=node))


def split_by_catalog_vote(world):
    """Returns the catalog's voters, and the other nodes."""
    ids = replica(world, world.nodes[0], None)["voters"]
    return [node for node in world.nodes if node.id in ids], [node for node in world.nodes if node.id not in ids]


@contextlib.contextmanager
def mount_process(world, source):
    """Yields the mount point and the process, once it has mounted or failed. Its log is `mount.log`."""
    (point := world.directory / "mount").mkdir(exist_ok=True)
    variables = {**os.environ, "ATOLL_ENDPOINT": world.nodes[0].address, "ATOLL_TOKEN": world.token}
    variables |= {f"ATOLL_MOUNT_{name.upper()}": str(world.directory / name) for name in ["journals", "records"]}
    command = [os.environ["ATOLL_BINARY"], "mount", source, point, "--foreground"]
    with (
        (world.directory / "mount.log").open("w") as log,
        subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stderr=log) as process,
    ):
        try:
            wait_for(lambda: is_mounted(point) or process.poll() is not None)
            yield point, process
        finally:
            process.kill()
            if is_mounted(point):
                run("fusermount3", "-uz", point)


def mount_refusal(world, source):
    """Returns what a mount prints. It must fail, either at its start or at its first operation."""
    with mount_process(world, source) as (point, process):
        if process.poll() is None:
            with pytest.raises(OSError):
                os.listdir(point)
        else:
            assert process.returncode == 1
    return (world.directory / "mount.log").read_text()


def versions(world, url, node):
    api = world.api(node)
    session = api.open(url, read_only=True)
    rows = api.perform(session, "history", limit=1_000).json()["versions"]
    api("DELETE", f"/sessions/{session}")
    return [(row["version"], row["digest"], row["time_ns"]) for row in rows]


@pytest.mark.parametrize("release", [FIRST, LEVEL_18])
def test_a_cluster_waits_for_its_last_node_and_keeps_all_data(tmp_path, release):
    with old_cluster(release, Regions, tmp_path, "aaaaa", cache_bytes=16 * MIB) as world:
        files = NumberedFiles(world, 4 * MIB)
        # The first release does not forward requests to a node with a replica.
        record = world.api(world.nodes[0])("GET", files.url).json()
        replicas = [node for node in world.nodes if node.id in record["voters"] + record["learners"]]
        files.add(12, replicas)
        with using(release):
            world.cli("nfs", "create", "share")
            store(world, "nfs", "share", INLINE_FILES)
        for source in ["volume/data", "nfs/share"]:
            assert "its node runs a release that is too old" in mount_refusal(world, source)

        # An operator begins a rolling upgrade by mistake, and goes back.
        mistaken, *others = replicas
        stop(mistaken)
        start(mistaken)
        check_waiting(world, mistaken, [node for node in world.nodes if node is not mistaken], files.url)
        files.add(2, others)
        stop(mistaken)
        with using(release):
            world.restart(mistaken)
            files.add(2, [mistaken])
            files.verify(mistaken)
            check_stored(world, "nfs", "share", INLINE_FILES, node=mistaken)
        history = versions(world, files.url, mistaken)
        assert release != FIRST or world.stored().count(0) == 2, "the first release keeps content only on the replicas"

        voters, late = split_by_catalog_vote(world)
        stop(*world.nodes)
        start(*voters)
        check_waiting(world, voters[0], late, files.url)
        start(late[0])
        check_waiting(world, late[0], late[1:], files.url)
        start(*late[1:])
        wait_until_upgraded(world)
        wait_until_healthy(world)
        assert [each["name"] for each in world.json("volume", "list")["filesystems"]] == ["data"]
        for node in world.nodes:
            assert versions(world, files.url, node) == history
            check_stored(world, "nfs", "share", INLINE_FILES, node=node)

        advice = f"install atoll {current_release()} on this host, then mount again"
        with using(release):
            for source in ["volume/data", "nfs/share"]:
                assert advice in mount_refusal(world, source)

        files.add(4)
        world.collect_until(files.is_spread)
        files.verify(world.nodes[0])
        world.nodes[0].kill()
        files.verify(world.nodes[-1])


@pytest.mark.parametrize("release", [FIRST, LEVEL_18])
def test_the_removal_of_a_lost_node_ends_the_wait(tmp_path, release):
    with old_cluster(release, Regions, tmp_path, "abc") as world:
        *survivors, lost = world.nodes
        url = world.api(survivors[0]).create("data", region="a")
        with using(release):
            world.cli("nfs", "create", "share", "--primary", "a")
            store(world, "volume", "data")
            store(world, "nfs", "share")
        stop(*world.nodes)
        start(*survivors)
        check_waiting(world, survivors[0], [lost], url)
        world.cli("node", "remove", lost.name, "--force", "--yes")
        wait_until_upgraded(world)
        for kind, name in [("volume", "data"), ("nfs", "share")]:
            check_stored(world, kind, name, node=survivors[1])
            store(world, kind, name, {"/new": "after the upgrade"})
            check_stored(world, kind, name, {"/new": "after the upgrade"}, node=survivors[1])


def test_nodes_without_a_majority_name_only_the_missing_nodes(tmp_path):
    with old_cluster(LEVEL_18, Regions, tmp_path, "aaaa") as world:
        url = world.api(world.nodes[0]).create("data")
        (voter, *missing), others = split_by_catalog_vote(world)
        stop(*world.nodes)
        start(voter, *others)
        check_waiting(world, voter, missing, url)


def test_a_forgotten_node_and_a_forgotten_mount_are_named(tmp_path):
    with old_cluster(LEVEL_18, Regions, tmp_path, "aaa") as world, contextlib.ExitStack() as stack:
        *others, forgotten = world.nodes
        url = world.api(forgotten).create("data")
        with using(LEVEL_18):
            world.cli("nfs", "create", "share")
            point, _ = stack.enter_context(mount_process(world, "nfs/share"))
        stop(*others)
        start(*others)
        check_waiting(world, others[0], [forgotten], url)
        wait_for(lambda: world.get(forgotten, "/v1/status").json()["outages"])
        assert world.json("status", check=False)["outages"] == []
        stop(forgotten)
        start(forgotten)
        wait_until_upgraded(world)
        with pytest.raises(OSError):
            (point / "new").write_text("refused")
        assert f"install atoll {current_release()} on this host" in (world.directory / "mount.log").read_text()


def test_a_volume_returns_to_a_region_whose_replica_the_old_release_deleted(tmp_path):
    with old_cluster(LEVEL_18, LinkedRegions, tmp_path, "abc") as world:
        with using(LEVEL_18):
            volume = Ledger(world, "volume", "data", "--replicate-to", "c")
            # A move puts a configuration into the log. The returning replica then spends several appends under it, as a voter.
            world.move(volume.id, "a")
            volume.fill_log(world.nodes[0])
            world.move(volume.id, "b")
        upgrade(world)
        # At 5 Mbit/s, a full append takes longer than an election timeout.
        world.slow(world.pairs, 5)
        world.move(volume.id, "a")
        world.heal()
        world.move(volume.id, "abc")
        verify(world, [volume])


def fill_log(tree):
    """Adds more than the 64 MiB of log that make a Raft snapshot due. Extended attributes are stored in the log."""
    api = tree.world.api(tree.world.nodes[0])
    with api.http:
        session = api.open(f"/filesystems/{tree.id}")
        for number in range(1_200):
            api.perform(
                session, "set_xattr", path=f"/first/1/file-{number % 40}", name=f"user.{number // 40}", value=f"{number:05}" * 12_000
            )
        if tree.kind == "volume":
            api.perform(session, "commit")
        api("DELETE", f"/sessions/{session}")


def keep_version(tree, name):
    """Returns the name of a new tag or snapshot, with the files that it has."""
    tree.world.cli(*(["volume", "tag"] if tree.kind == "volume" else ["nfs", "snapshot", "create"]), tree.name, name)
    return {name: dict(tree.files)}


def write_history(tree):
    """Returns files by version. The Raft snapshot has the first two versions, and the log has the third."""
    world = tree.world
    tree.write_first_half(LARGE_TREE_FILES)
    tree.write_second_half()
    versions = keep_version(tree, "copied")
    tree.remove("/second/3")
    tree.put("/first/0/file-1", "replaced")
    versions |= keep_version(tree, "edited")
    index = replica(world, world.nodes[0], tree.id)["applied_index"]
    fill_log(tree)
    for node in world.nodes:
        wait_for(lambda node=node: any(saved > index for saved, _ in snapshots(world, node, tree.id)), timeout=120)
    tree.copy("/first/0", "/third")
    versions |= keep_version(tree, "logged")
    tree.put("/latest", "before the upgrade")
    return versions


def test_whole_snapshots_migrate_to_pages_and_keep_every_version(tmp_path):
    # One region, so that every node has a replica of the network file system too.
    with old_cluster(LEVEL_18, Regions, tmp_path, "aaa") as world:
        with using(LEVEL_18):
            trees = [LargeTree(world, "volume", "data", replicas_per_region=3), LargeTree(world, "nfs", "share")]
            kept = {(tree, name): files for tree in trees for name, files in write_history(tree).items()}
        listings = {(tree, name): check_files(world, world.nodes[0], tree.id, files, version=name) for (tree, name), files in kept.items()}
        url = f"/filesystems/{trees[0].id}"
        history = versions(world, url, world.nodes[0])

        stop(*world.nodes)
        start(*world.nodes[:2])
        check_waiting(world, world.nodes[0], world.nodes[2:], url)
        assert not any(map(segments, world.nodes)), "a node has stored pages that the old release cannot read"
        start(world.nodes[2])
        wait_until_upgraded(world)
        for node in world.nodes:
            for tree in trees:
                wait_for_pages(world, node, tree.id)
            assert world.metric(node, "page_live_bytes") > 0

        kill_and_restart_all(world)
        assert versions(world, url, world.nodes[0]) == history
        for turn, ((tree, name), files) in enumerate(kept.items()):
            node = world.nodes[turn % len(world.nodes)]
            is_unchanged = check_files(world, node, tree.id, files, version=name) == listings[tree, name]
            assert is_unchanged, f"attributes in {tree.name}@{name} differ on {node.name}"
        for tree in trees:
            copy = world.json(tree.kind, "clone", f"{tree.kind}/{tree.name}@edited", f"{tree.name}-clone")["id"]
            tree.put("/latest", "after the upgrade")
            check_files(world, world.nodes[1], tree.id, tree.files)
            check_files(world, world.nodes[2], copy, kept[tree, "edited"])
        wait_until_healthy(world)
        world.cli("doctor")
