"""Upgrades a cluster from OLD_ATOLL to ATOLL_BINARY under writes, as the upgrade guide describes. `make test-upgrade` runs it."""

import contextlib
import itertools
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from clusters import wait_for

# Three nodes share the primary region, so that the network file system keeps its majority while one of them restarts.
REGIONS = ["a", "a", "a", "b", "c"]
# Inline and chunked files.
SIZES = [40, 3_000, 70_000]
WRITES_PER_STEP = 2 * len(SIZES)
TAGS_LEVEL = 9


def connect(deployment, node):
    headers = {"Authorization": f"Bearer {deployment.token}"}
    return httpx.Client(base_url=f"http://{node.address}/v1", headers=headers, timeout=60, trust_env=False)


def status(deployment, node):
    with connect(deployment, node) as client:
        return client.get("/status").raise_for_status().json()


def tag(deployment, node, volume):
    with connect(deployment, node) as client:
        return client.put(f"/filesystems/{volume}/tags/{node.name}", json={})


def content(path):
    generator = random.Random(path)
    return generator.randbytes(SIZES[int(path.rpartition("/")[2]) % len(SIZES)])


class Writer(threading.Thread):
    """Stores new files in one file system through one node, and records each outcome."""

    def __init__(self, deployment, node, filesystem):
        super().__init__(daemon=True)
        self.client, self.directory = connect(deployment, node), f"/filesystems/{filesystem}/files/{node.name}"
        self.acknowledged, self.failed = [], []
        self.stopping = threading.Event()

    def run(self):
        with self.client:
            for number in itertools.count():
                path = f"{self.directory}/{number}"
                try:
                    self.client.put(path, content=content(path)).raise_for_status()
                    self.acknowledged.append(path)
                    pause = 0
                except httpx.HTTPError:
                    self.failed.append(path)
                    pause = 0.2
                if self.stopping.wait(pause):
                    return


@contextlib.contextmanager
def writing(writers):
    for writer in writers:
        writer.start()
    try:
        yield
    finally:
        for writer in writers:
            writer.stopping.set()
        for writer in writers:
            writer.join()


def wait_for_writes(writers):
    targets = {writer: len(writer.acknowledged) + WRITES_PER_STEP for writer in writers}
    wait_for(lambda: all(len(writer.acknowledged) >= target for writer, target in targets.items()), timeout=180)


def create_filesystems(deployment):
    options = {"volume": {"replicas_per_region": 3}, "nfs": {}}
    with connect(deployment, deployment.nodes[0]) as client:
        replies = [
            client.post("/filesystems", json={"kind": kind, "name": kind, "region": "a", **extra}) for kind, extra in options.items()
        ]
    return [reply.raise_for_status().json()["id"] for reply in replies]


def is_alive_everywhere(deployment):
    for node in deployment.nodes:
        with connect(deployment, node) as client:
            if [member["status"] for member in client.get("/members").json()["members"]] != ["alive"] * len(REGIONS):
                return False
    return True


def have_applied_the_same(deployment):
    """`doctor` compares only replicas that are at the same log index."""
    positions = {(group["group"], group["applied_index"]) for node in deployment.nodes for group in status(deployment, node)["groups"]}
    return len(positions) == len({group for group, _ in positions})


def verify(deployment, node, writers):
    with connect(deployment, node) as client:
        for writer in writers:
            for path in writer.acknowledged:
                reply = client.get(path)
                assert reply.status_code == 200 and reply.content == content(path), f"{node.name} lost {path}: {reply}"
            # A write that failed may have been applied, but only whole.
            for path in writer.failed:
                reply = client.get(path)
                assert reply.status_code == 404 or reply.content == content(path), f"{node.name} has a part of {path}: {reply}"


@pytest.mark.timeout(1800)
def test_rolling_upgrade_keeps_every_acknowledged_write(deploy, monkeypatch):
    with monkeypatch.context() as old:
        old.setenv("ATOLL_BINARY", os.environ["OLD_ATOLL"])
        deployment = deploy(len(REGIONS))
        for node, region in zip(deployment.nodes, REGIONS, strict=True):
            node.config["node"]["region"] = node.config["bootstrap"][node.id - 1]["region"] = region
        deployment.start()
    # The first release does not report its level.
    old_level = status(deployment, deployment.nodes[0]).get("supported_feature_level", 4)
    wait_for(lambda: is_alive_everywhere(deployment))
    volume, nfs = create_filesystems(deployment)
    writers = [Writer(deployment, node, filesystem) for filesystem in (volume, nfs) for node in deployment.nodes]

    with writing(writers):
        wait_for_writes(writers)
        for node in deployment.nodes:
            node.process.terminate()
            assert node.process.wait(timeout=60) == 0, node.log
            wait_for_writes([writer for writer in writers if not writer.directory.endswith(node.name)])
            node.start()
            wait_for(node.is_ready)
            wait_for(lambda: is_alive_everywhere(deployment))
            wait_for_writes(writers)
            level = status(deployment, node)["feature_level"]
            print(f"upgraded {node.name}: feature level {level}, {sum(len(writer.acknowledged) for writer in writers)} writes so far")
            assert level == old_level or node is deployment.nodes[-1]
            if old_level < TAGS_LEVEL and node is not deployment.nodes[-1]:
                assert tag(deployment, node, volume).json()["error"]["code"] == "not_supported"
        supported = status(deployment, deployment.nodes[0])["supported_feature_level"]
        assert supported > old_level, "OLD_ATOLL is not an earlier release"
        wait_for(lambda: all(status(deployment, node)["feature_level"] == supported for node in deployment.nodes))
        for node in deployment.nodes:
            tag(deployment, node, volume).raise_for_status()
        wait_for_writes(writers)

    wait_for(lambda: have_applied_the_same(deployment))
    findings = deployment.cli("doctor").stdout
    assert "3/3 Raft groups have a leader; replicas agree" in findings, findings
    with ThreadPoolExecutor(len(REGIONS)) as pool:
        list(pool.map(lambda node: verify(deployment, node, writers), deployment.nodes))
    acknowledged, failed = sum(len(writer.acknowledged) for writer in writers), sum(len(writer.failed) for writer in writers)
    print(f"all {acknowledged} acknowledged writes were read back through each of {len(REGIONS)} nodes; {failed} writes had failed")
