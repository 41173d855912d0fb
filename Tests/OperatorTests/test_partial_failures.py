"""Clients go on while a link is cut or a disk is stalled, and the operator learns which."""

import contextlib
import dataclasses
import io
import os
import subprocess
import time
from concurrent import futures

import httpx
import pytest

import atoll
from atoll._api.transport import Transport
from clusters import running_cluster, wait_for

NEAR, MIDDLE, FAR = REGIONS = ["us-east-1", "eu-west-1", "ap-northeast-1"]


def faults(cluster):
    return {(fault["kind"], fault["node"], fault["peer"], fault["relay"]) for fault in cluster.json("status")["partial_faults"]}


@pytest.mark.long
def test_both_kinds_are_used_across_a_cut_link(tmp_path):
    source, copy = tmp_path / "source", tmp_path / "copy"
    with running_cluster(tmp_path / "cluster", regions=REGIONS) as cluster:
        for kind in ("volume", "nfs"):
            cluster.cli(kind, "create", kind, "--region", NEAR)
        cluster.cli("fault", "partition", NEAR, FAR)
        for kind in ("volume", "nfs"):
            for writer, reader in [(FAR, NEAR), (NEAR, FAR)]:
                source.write_bytes(os.urandom(3 << 20))
                cluster.cli(kind, "put", kind, source, f"/{writer}", "--region", writer)
                cluster.cli(kind, "get", kind, f"/{writer}", copy, "--region", reader)
                assert copy.read_bytes() == source.read_bytes()
                copy.unlink()

        near, middle, far = (f"{region}-1" for region in REGIONS)
        wait_for(lambda: faults(cluster) == {("cut_link", near, far, middle), ("cut_link", far, near, middle)})
        assert f"{far} cannot connect to {near}, and relays through {middle}" in cluster.cli("doctor", check=False).stdout
        address = next(node["endpoints"]["http"] for node in cluster.nodes if node["name"] == far)
        with httpx.Client(base_url=f"http://{address}", headers={"authorization": f"Bearer {cluster.token}"}, trust_env=False) as api:
            assert f'atoll_partial_fault{{kind="cut_link",peer="{near}"}} 1' in api.get("/metrics").text
            wait_for(lambda: f"{far} cannot connect to {near}" in str(api.get("/v1/cluster").json()["problems"]))
        cluster.cli("fault", "heal")
        wait_for(lambda: not faults(cluster))


@pytest.mark.long
def test_both_kinds_are_written_while_an_injected_stall_lasts(tmp_path):
    source = tmp_path / "source"
    source.write_bytes(os.urandom(1 << 20))
    with running_cluster(tmp_path / "cluster", regions=[NEAR], nodes_per_region=3) as cluster:
        name, healthy = f"{NEAR}-1", cluster.nodes[1]["endpoints"]["http"]
        for kind in ("volume", "nfs"):
            cluster.cli(kind, "create", kind)
        cluster.cli("fault", "stall", name)
        for kind in ("volume", "nfs"):
            cluster.cli(kind, "put", kind, source, "/file", "--endpoint", healthy, "--token-file", cluster.directory / "admin-token")
        wait_for(lambda: faults(cluster) == {("stalled_disk", name, None, None)})
        for command in (["members"], ["node", "list"]):
            assert f"the disk of {name} is stalled" in cluster.cli(*command).stderr
        # A command that reaches the stalled node is served by another replica.
        source.write_bytes(b"new")
        cluster.cli("volume", "put", "volume", source, "/file", "--force")
        assert cluster.cli("volume", "get", "volume", "/file", "-").stdout == "new"
        cluster.cli("fault", "heal")
        wait_for(lambda: not faults(cluster))
        with httpx.Client(base_url=f"http://{healthy}", headers={"authorization": f"Bearer {cluster.token}"}, trust_env=False) as api:

            def messages():
                return [each["message"] for each in api.get("/v1/cluster").json()["timeline"] if "disk" in each["message"]]

            wait_for(lambda: messages() == [f"The disk of {name} recovered.", f"The disk of {name} stalled."])
        events = [line.split("\t")[1:] for line in cluster.cli("status", "--timeline").stdout.splitlines() if "disk" in line]
        assert events == [["fault", f"The disk of {name} stalled."], ["recovery", f"The disk of {name} recovered."]]
        assert f"The disk of {name} stalled." in [each["message"] for each in cluster.json("status", "--timeline")["timeline"]]
        # A stalled node must still stop when it is asked to.
        cluster.cli("fault", "stall", name)
        assert "killed" not in cluster.cli("down").stderr


def test_the_sdk_leaves_a_node_that_stalls_during_an_upload(tmp_path, monkeypatch):
    stream = Transport.stream

    def patiently(self, node, request, content=None):
        """No request's own timeout ends within the test."""
        return stream(self, node, dataclasses.replace(request, timeout=600) if request.timeout >= 10 else request, content)

    monkeypatch.setattr(Transport, "stream", patiently)
    with running_cluster(tmp_path / "cluster", regions=[NEAR], nodes_per_region=3) as cluster, futures.ThreadPoolExecutor() as pool:
        client = atoll.Client(cluster.nodes[0]["endpoints"]["http"], cluster.token)
        volume, content = atoll.Volume.from_name("data", create_if_missing=True, client=client), os.urandom(100_000)
        assert volume.listdir("/") == []

        def upload():
            with volume.batch_upload() as batch:
                batch.put_file(io.BytesIO(content), "/file")

        cluster.cli("fault", "stall", f"{NEAR}-1")
        try:
            pool.submit(upload).result(timeout=120)
            assert b"".join(volume.read_file("/file")) == content
        finally:
            cluster.cli("fault", "heal")


@pytest.mark.long
def test_a_cut_between_two_regions_is_one_finding_each_way(tmp_path):
    with running_cluster(tmp_path / "cluster", regions=REGIONS, nodes_per_region=2) as cluster:
        cluster.cli("fault", "partition", NEAR, FAR)
        wait_for(lambda: len([fault for fault in faults(cluster) if fault[3]]) == 8)
        for command in ("status", "doctor"):
            lines = [line for line in cluster.cli(command, check=False).stdout.splitlines() if "cannot connect" in line]
            assert len(lines) == 2 and f"4 links from {FAR} to {NEAR} are cut" in lines[0]


@pytest.mark.long
def test_commands_warn_of_a_version_that_no_leader_confirms(tmp_path):
    source = tmp_path / "source"
    source.write_text("first")
    with running_cluster(tmp_path / "cluster", regions=REGIONS) as cluster:
        cluster.cli("volume", "create", "data", "--region", NEAR)
        cluster.cli("volume", "put", "data", source, "/file", "--wait", "all")
        get = ["volume", "get", "data", "/file", "-", "--region", FAR]
        assert cluster.cli(*get).stderr == ""
        cluster.cli("fault", "isolate", FAR)
        source.write_text("second")
        cluster.cli("volume", "put", "data", source, "/file", "--force", "--region", NEAR)
        stale, warning = cluster.cli(*get), "v1 may not be the newest version"
        assert stale.stdout == "first" and warning in stale.stderr
        assert warning in cluster.cli("volume", "ls", "data", "--region", FAR).stderr
        assert cluster.cli(*get, "--at", "v1").stderr == ""
        copy = tmp_path / "copy"
        cluster.cli("volume", "get", "data", "/", copy, "--region", NEAR)
        mirror = ["volume", "get", "data", "/", copy, "--delete", "--region", FAR]
        assert cluster.cli(*mirror, "--timeout", 2, check=False).returncode == 1
        assert (copy / "file").read_text() == "second"
        cluster.cli(*mirror, "--at", "v1")
        assert (copy / "file").read_text() == "first"
        cluster.cli("fault", "heal")
        wait_for(lambda: cluster.cli(*get).stdout == "second")
        assert cluster.cli(*get).stderr == ""


@pytest.mark.long
def test_heal_succeeds_after_a_long_pause(tmp_path):
    with running_cluster(tmp_path / "cluster", regions=[NEAR]) as cluster:
        cluster.cli("fault", "pause", f"{NEAR}-1")
        # After a pause of over 5 s, a node refuses changes for a moment.
        time.sleep(7)
        cluster.cli("fault", "heal")


def run(*command):
    subprocess.run(command, check=True, timeout=60)


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/loop-control"), reason="needs root and loop devices")
def test_mounts_leave_a_node_whose_disk_is_frozen(tmp_path, monkeypatch):
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "journals"))
    name, kinds, content = f"{NEAR}-1", ("volume", "nfs"), os.urandom(100_000)
    disk = tmp_path / "cluster/nodes" / name / "data"
    with running_cluster(tmp_path / "cluster", regions=[NEAR]) as cluster, contextlib.ExitStack() as undo:
        cluster.cli("down")
        run("mkfs.ext4", "-q", "-d", disk, tmp_path / "image", "3G")
        run("mount", "-o", "loop,noinit_itable", tmp_path / "image", disk)
        undo.callback(run, "umount", "--lazy", disk)
        disk.chmod(0o700)
        cluster.cli("up", "--detach")
        for kind in kinds:
            (tmp_path / kind).mkdir()
            cluster.cli(kind, "create", kind)
            cluster.cli("mount", f"{kind}/{kind}", tmp_path / kind)
            undo.callback(cluster.cli, "unmount", tmp_path / kind)
        cluster.cli("up", "--detach", "--nodes-per-region", 3)
        stalled = cluster.json("status")["nodes"][0]
        wait_for(lambda: all(len(group["voters"]) == 3 for group in cluster.json("status")["nodes"][0]["groups"]))
        # A mount asks for the nodes of its region every 15 s.
        time.sleep(20)

        def readiness():
            return httpx.get(f"http://{stalled['endpoints']['http']}/readyz", trust_env=False).status_code

        (tmp_path / "source").write_bytes(content)
        run("fsfreeze", "--freeze", disk)
        try:
            for kind in kinds:
                run("dd", f"if={tmp_path / 'source'}", f"of={tmp_path / kind / 'file'}", "bs=1M", "conv=fsync", "status=none")
                run("sync", tmp_path / kind)
            assert readiness() == 503
            assert faults(cluster) == {("stalled_disk", name, None, None)}
        finally:
            run("fsfreeze", "--unfreeze", disk)
        wait_for(lambda: readiness() == 200 and not faults(cluster))
        for kind in kinds:
            cluster.cli(kind, "get", kind, "/file", tmp_path / f"{kind}.copy")
            assert (tmp_path / f"{kind}.copy").read_bytes() == content
