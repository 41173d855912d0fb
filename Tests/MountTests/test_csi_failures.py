"""The CSI driver when its processes or the cluster fail. As on Kubernetes, three nodes of one region are behind a load balancer."""

import contextlib
import os
import random
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from clusters import running_cluster, wait_for
from csi_client import encode, entries
from kubelets import PUBLISH, Balancer, Kubelet, fails
from mounts import HOME, HOME_NODE, assert_read_only, files_in, is_mounted, run

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter needs root")

OTHER_NODES = [f"{HOME}-2", f"{HOME}-3"]


@pytest.fixture(scope="module")
def cluster(cluster, tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("region") / "cluster", regions=[HOME], nodes_per_region=3) as region:
        yield region


@pytest.fixture
def balancer(nodes):
    with Balancer(nodes[HOME_NODE].address) as running:
        yield running


@pytest.fixture
def kubelet(cluster, balancer):
    with Kubelet(cluster, balancer.address) as running:
        yield running


def retry(call):
    """Repeats a call while another is in progress for its target."""

    def succeeds():
        try:
            call()
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.ABORTED:
                raise
            return False
        return True

    wait_for(succeeds)


@contextlib.contextmanager
def remounting(*pods):
    """After the block, waits until each pod has a new mount. A reference to the old one keeps its device number from being reused."""
    old = {pod: (os.open(pod.path, os.O_PATH), pod.path.stat().st_dev) for pod in pods}

    def are_replaced():
        with contextlib.suppress(OSError):
            return all(pod.path.stat().st_dev not in (device, pod.path.parent.stat().st_dev) for pod, (_, device) in old.items())

    try:
        yield
        wait_for(are_replaced)
    finally:
        for reference, _ in old.values():
            os.close(reference)


def test_a_call_in_progress_excludes_only_those_for_its_target(kubelet, balancer, volume):
    pod = kubelet.volume(volume.name)
    with ThreadPoolExecutor() as pool, balancer.stalled() as waiting:
        first = pool.submit(pod.publish)
        wait_for(waiting.is_set)
        for call in (pod.publish, pod.unpublish):
            with fails("ABORTED"):
                call()
        kubelet.volume(volume.name).unpublish()
    first.result()
    assert len(kubelet.mounter.children()) == 1


@pytest.mark.parametrize("ending", ["cancelled", "driver-killed"])
@pytest.mark.long(ending="driver-killed")
def test_an_abandoned_publish_can_be_repeated(kubelet, balancer, volume, ending):
    pod = kubelet.volume(volume.name)
    with kubelet.call.connect() as channel, balancer.stalled() as waiting:
        call = channel.unary_unary(PUBLISH).future(encode("Publish", **pod.request))
        wait_for(waiting.is_set)
        if ending == "cancelled":
            call.cancel()
        else:
            kubelet.driver.kill()
            kubelet.driver.start()
    retry(pod.publish)
    assert len(kubelet.mounter.children()) == 1
    pod.unpublish()


def test_a_stopped_cluster_or_mounter_is_unavailable(kubelet, nodes, balancer, volume):
    pod = kubelet.volume(volume.name)
    balancer.backend = None
    with fails("UNAVAILABLE", balancer.address):
        pod.publish()
    balancer.backend = nodes[HOME_NODE].address
    kubelet.mounter.kill()
    for call in (pod.publish, pod.unpublish):
        with fails("UNAVAILABLE", "mounter"):
            call()
    kubelet.mounter.start()
    pod.publish()


def test_a_driver_restart_does_not_disturb_an_open_file(kubelet, volume):
    pod = kubelet.publish(volume.name, commitEvery=0)
    with open(pod.path / "log", "wb", 0) as log:
        for end in (kubelet.driver.stop, kubelet.driver.kill):
            assert not end()
            log.write(b"down ")
            os.fsync(log)
            kubelet.driver.start()
            pod.publish()
            log.write(b"up ")
    assert not pod.statistics().volume_condition.abnormal
    assert volume.published() == {}
    pod.unpublish()
    assert volume.published() == {"log": b"down up down up "}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("victim", ["mount", "mounter"])
@pytest.mark.parametrize("route", ["same-node", "other-node"])
@pytest.mark.long(route="same-node")
@pytest.mark.long(filesystem="nfs")
def test_a_kill_loses_nothing_that_was_synced(kubelet, nodes, balancer, filesystem, victim, route):
    pod = kubelet.publish(filesystem.name, kind=filesystem.kind, commitEvery=0 if filesystem.kind == "volume" else None)
    expected = {}
    for node in OTHER_NODES:
        expected[node] = random.randbytes(200_000)
        with remounting(pod):
            file = os.open(pod.path / node, os.O_WRONLY | os.O_CREAT)
            os.write(file, expected[node])
            os.fsync(file)
            if route == "other-node":
                balancer.backend = nodes[node].address
            if victim == "mount":
                [child] = kubelet.mounter.children()
                os.kill(child, signal.SIGKILL)
            else:
                kubelet.mounter.kill()
                kubelet.mounter.start()
        with contextlib.suppress(OSError):
            os.close(file)
        assert files_in(pod.path) == filesystem.published() == expected
    (pod.path / "later").write_bytes(b"later")
    retry(pod.unpublish)
    assert filesystem.published() == {**expected, "later": b"later"}


@pytest.mark.long
def test_a_stopped_mounter_commits_and_its_successor_restores_each_mount(kubelet, volume):
    volume.tag("prod", volume.put({"model": b"old"}))
    pods = [kubelet.publish(volume.name, **options) for options in ({"commitEvery": 0}, {"version": "prod"}, {"follow": "prod"})]
    writer, pinned, follower = pods
    (writer.path / "model").write_bytes(b"new")
    with remounting(*pods):
        assert kubelet.mounter.stop() == 0
        assert volume.published() == {"model": b"new"}
        # A write must not reach the machine's own disk meanwhile.
        with pytest.raises(OSError):
            (writer.path / "stray").touch()
        volume.tag("prod")
        kubelet.mounter.start()
    assert files_in(writer.path) == files_in(follower.path) == {"model": b"new"}
    assert files_in(pinned.path) == {"model": b"old"}
    assert_read_only(pinned.path)


@pytest.mark.parametrize("restart", [False, pytest.param(True, marks=pytest.mark.long)], ids=["same-mounter", "new-mounter"])
def test_unpublish_reports_a_refused_commit_and_succeeds_on_retry(kubelet, volume, restart):
    pod, content = kubelet.publish(volume.name, commitEvery=0), random.randbytes(100_000)
    (pod.path / "result").write_bytes(content)
    volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": 1000})
    for _ in range(2):
        with fails(None, "quota"):
            retry(pod.unpublish)
        if restart:
            kubelet.mounter.kill()
            kubelet.mounter.start()
    assert volume.published() == {}
    volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": None})
    retry(pod.unpublish)
    assert volume.published() == {"result": content}


def test_a_writer_starts_only_after_the_last_commit_of_an_ended_pod(kubelet, volume):
    ended, content = kubelet.publish(volume.name, commitEvery=0), random.randbytes(100_000)
    (ended.path / "logs").mkdir(0o700)
    (ended.path / "logs/log").write_bytes(content)
    volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": 1000})
    with fails(None, "quota"):
        retry(ended.unpublish)
    successor = kubelet.volume(volume.name, subPath="logs", create="true")
    with fails("UNAVAILABLE", "last commit", "quota"):
        successor.publish()
    with fails("PERMISSION_DENIED", "read-only"):
        kubelet.publish(volume.name, token=volume.token(write=False))
    kubelet.publish(volume.name, readonly=True)
    volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": None})
    successor.publish()
    assert files_in(successor.path) == {"log": content} and successor.path.stat().st_mode & 0o777 == 0o700
    retry(ended.unpublish)


@pytest.mark.long
def test_a_writer_waits_for_a_pod_that_ended_while_the_mounter_was_down(cluster, balancer, volume):
    with Kubelet(cluster, balancer.address, mounter_options=["--keep-mounts"]) as kubelet:
        ended = kubelet.publish(volume.name, commitEvery=0)
        (ended.path / "log").write_bytes(b"staged")
        kubelet.mounter.stop()
        with fails("UNAVAILABLE", "mounter"):
            ended.unpublish()
        kubelet.mounter.start()
        try:
            assert files_in(kubelet.publish(volume.name).path) == {"log": b"staged"}
        finally:
            kubelet.unpublish_all()


@pytest.mark.parametrize("permanent", ["true", "false"])
def test_unpublish_reports_once_that_the_volume_was_deleted(kubelet, volume, permanent):
    pod = kubelet.publish(volume.name, commitEvery=0)
    (pod.path / "result").write_bytes(b"lost")
    volume.api("DELETE", f"{volume.url}?permanent={permanent}")
    if permanent == "false":
        for _ in range(3):
            with fails("UNAVAILABLE", "undelete"):
                pod.unpublish()
        volume.api("DELETE", volume.url.replace("/filesystems/", "/trash/"))
    with fails("DATA_LOSS", volume.name):
        pod.unpublish()
    pod.unpublish()


@pytest.mark.long
def test_changes_lost_with_both_the_mount_and_its_node_are_reported_once(cluster, kubelet, volume):
    pod = kubelet.publish(volume.name, commitEvery=0)
    (pod.path / "result").write_bytes(b"lost")
    with remounting(pod):
        kubelet.mounter.kill()
        cluster.cli("fault", "restart", HOME_NODE)
        kubelet.mounter.start()
    assert pod.statistics().volume_condition.abnormal
    with fails(None, "lost"):
        retry(pod.unpublish)
    pod.unpublish()


@pytest.mark.long
def test_unpublish_without_a_majority_succeeds_on_retry(cluster, kubelet, volume):
    pod = kubelet.publish(volume.name, commitEvery=0)
    (pod.path / "result").write_bytes(b"result")
    try:
        for node in OTHER_NODES:
            cluster.cli("fault", "kill", node)
        with fails("UNAVAILABLE", "commit"):
            pod.unpublish()
    finally:
        cluster.cli("up", "--detach")
    retry(pod.unpublish)
    assert volume.published() == {"result": b"result"}


@pytest.mark.long
def test_unpublish_reports_a_revoked_token(kubelet, volume):
    token = volume.api("POST", "/tokens", json={"scopes": [{"filesystem": volume.id, "write": True}]}).json()
    pod = kubelet.publish(volume.name, token=token["token"], commitEvery=0)
    (pod.path / "staged").write_bytes(b"staged")
    volume.api("DELETE", f"/tokens/{token['id']}")
    # An open connection outlasts the revocation by some seconds.
    wait_for(lambda: pod.shell("timeout 10 dd if=/dev/zero of=result count=1 conv=fsync", user=0, group=0).returncode)
    with fails(None, "token"):
        pod.unpublish()
    assert volume.published() == {}


@pytest.mark.long
def test_an_ending_pod_commits_with_the_token_of_its_successor(kubelet, volume):
    token = volume.api("POST", "/tokens", json={"scopes": [{"filesystem": volume.id, "write": True}]}).json()
    pod = kubelet.publish(volume.name, token=token["token"], commitEvery=0)
    run("sh", "-ec", 'printf synced >"$0"; sync "$0"', pod.path / "file")
    volume.api("DELETE", f"/tokens/{token['id']}")
    wait_for(lambda: pod.statistics().volume_condition.abnormal)
    with fails(None, "token"):
        pod.unpublish()
    successor = kubelet.publish(volume.name, token=volume.token(write=True))
    assert files_in(successor.path) == volume.published() == {"file": b"synced"}


def test_a_repeated_publish_rotates_the_token(kubelet, volume):
    token = volume.api("POST", "/tokens", json={"scopes": [{"filesystem": volume.id, "write": True}]}).json()
    pod = kubelet.publish(volume.name, token=token["token"], commitEvery=0)
    (pod.path / "file").write_bytes(b"staged")
    pod.publish(secrets=entries({"token": volume.token(write=True)}))
    wait_for(lambda: "token replaced" in kubelet.logs())
    volume.api("DELETE", f"/tokens/{token['id']}")
    pod.unpublish()
    assert volume.published() == {"file": b"staged"}


def test_a_wrong_new_token_does_not_prevent_a_repair(kubelet, volume):
    pod = kubelet.publish(volume.name, token=volume.token(write=True), commitEvery=0)
    run("sh", "-ec", 'printf synced >"$0"; sync "$0"', pod.path / "file")
    for wrong in ("mistyped", "mistyped-again"):
        pod.publish(secrets=entries({"token": wrong}))
    wait_for(lambda: "keeps its old token" in kubelet.logs())
    with remounting(pod):
        [child] = kubelet.mounter.children()
        os.kill(child, signal.SIGKILL)
    assert files_in(pod.path) == volume.published() == {"file": b"synced"}


@pytest.mark.long
def test_mounts_outlive_a_mounter_that_keeps_them(cluster, balancer, volume):
    with Kubelet(cluster, balancer.address, mounter_options=["--keep-mounts"]) as kubelet:
        pod = kubelet.publish(volume.name, commitEvery=0)
        try:
            with open(pod.path / "log", "wb", 0) as log:
                for end in (signal.SIGTERM, signal.SIGKILL):
                    kubelet.mounter.process.send_signal(end)
                    kubelet.mounter.process.wait()
                    log.write(b"down ")
                    os.fsync(log)
                    kubelet.mounter.start()
                    pod.publish()
                    log.write(b"up ")
            assert not kubelet.mounter.children() and volume.published() == {}
        finally:
            retry(pod.unpublish)
    assert volume.published() == {"log": b"down up down up "}


@pytest.mark.long
def test_a_repair_keeps_a_read_only_container_read_only_and_frees_sub_paths(kubelet, volume, tmp_path):
    volume.put({"sub/file": b""})
    pod, sub_path = kubelet.publish(volume.name), kubelet.pods / "uid/volume-subpaths/data/main/0"
    for directory in (sub_path, tmp_path / "ro", tmp_path / "rw"):
        directory.mkdir(parents=True)
    run("mount", "--bind", pod.path / "sub", sub_path)
    script = 'mount --bind "$0" rw; mount --bind "$0" ro; mount -o remount,bind,ro ro; echo; read -r _; touch ro/refused rw/allowed'
    command = ["unshare", "--mount", "--propagation", "slave", "sh", "-c", script, pod.path]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as container:
        container.stdout.readline()
        with remounting(pod):
            os.kill(*kubelet.mounter.children(), signal.SIGKILL)
        container.communicate(b"\n")
    assert sorted(files_in(pod.path)) == ["allowed", "sub/file"]
    wait_for(lambda: not is_mounted(sub_path))


def test_the_mounter_creates_its_cgroup_again(cluster, balancer, volume):
    hierarchies = run("sh", "-c", "findmnt --noheadings --output TARGET --types cgroup2 --options rw || :").split()
    if not hierarchies:
        pytest.skip("it needs a writable cgroup hierarchy")
    root = Path(hierarchies[0], volume.name)
    group = root / "atoll-csi"
    root.mkdir()
    try:
        with Kubelet(cluster, balancer.address, mounter_options=["--keep-mounts", "--cgroups", root]) as kubelet:
            # As systemd does with an empty one.
            group.rmdir()
            kubelet.publish(volume.name)
            assert set(map(int, (group / "cgroup.procs").read_text().split())) == kubelet.mounter.children() != set()
            kubelet.unpublish_all()
    finally:
        if group.exists():
            wait_for(lambda: "populated 0" in (group / "cgroup.events").read_text())
            group.rmdir()
        root.rmdir()
