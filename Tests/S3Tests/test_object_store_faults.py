"""Crashes, lost disks, and buckets that are down, hanging or throttling."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from bucket_nodes import (
    CACHE,
    MIB,
    Files,
    attach,
    content_files,
    disk_bytes,
    doctor_is_satisfied,
    metric,
    restart,
    restart_cold,
    wait_for_uploads,
)
from clusters import wait_for
from servers import MinIO, Proxy, is_pack_upload
from tiers import LONG, count


@pytest.fixture(params=["killed", "paused", "throttling"])
def faulty(request, tmp_path):
    """A server, its endpoint, and functions that inject and clear the fault."""
    with MinIO(tmp_path / "minio") as server, Proxy(server) as proxy:
        yield {
            "killed": (server, server.endpoint, server.stop, server.start),
            "paused": (server, server.endpoint, server.pause, server.resume),
            "throttling": (server, proxy.endpoint, proxy.throttle_all, proxy.throttle_none),
        }[request.param]


@pytest.mark.long
def test_outage(deploy, faulty):
    server, endpoint, inject, clear = faulty
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, server, endpoint=endpoint, **({} if LONG else {"backlog_timeout_s": 8}))
    files = Files(deployment.start())
    files.put("/cold", 3 * MIB)
    restart_cold(node)
    files.put("/cached", MIB)
    wait_for_uploads(node)

    inject()
    files.put("/during", 4 * MIB)
    with ThreadPoolExecutor() as pool:
        reading = pool.submit(files.get, "/cold", check=False)
        write = files.put("/too-much", 2 * CACHE, check=False)
        files.get("/cached")
        files.get("/during")
    assert disk_bytes(node) <= CACHE + MIB
    wait_for(lambda: metric(node, "failing") == 1)
    assert not doctor_is_satisfied(deployment)

    clear()
    wait_for_uploads(node)
    wait_for(lambda: files.get("/cold", check=False).returncode == 0)
    files.put("/after", CACHE)
    wait_for(lambda: doctor_is_satisfied(deployment))
    restart_cold(node)
    files.verify()
    for result in (write, reading.result()):
        assert result.returncode != 0
        assert f"s3://{bucket}" in result.stderr
    assert "cache is full" in write.stderr


@pytest.mark.long
def test_server_that_stops_reading_an_upload_is_reported(deploy, minio, proxy):
    deployment = deploy()
    [node] = deployment.nodes
    # Packs are sealed at 8 MiB, which is more than the socket buffers take.
    bucket = attach(node, minio, endpoint=proxy.endpoint, cache_bytes=64 * MIB, upload_after_s=600)
    files = Files(deployment.start())
    proxy.stall = is_pack_upload
    files.put("/file", 12 * MIB)
    wait_for(lambda: metric(node, "failing") == 1)
    assert not doctor_is_satisfied(deployment)
    wait_for(lambda: "it has accepted no data of an upload for 20 s" in node.log)

    proxy.stall = lambda method, path: False
    wait_for(lambda: minio.packs(bucket) and doctor_is_satisfied(deployment))
    files.verify()


@pytest.mark.long
def test_node_starts_while_the_store_is_down(deploy, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    with MinIO(tmp_path) as server:
        attach(node, server)
        files = Files(deployment.start(), "nfs")
        files.put("/before", 3 * MIB)
        wait_for_uploads(node)
        server.stop()
        restart(node)
        files.put("/during", MIB)
        files.verify()
        server.start()
        restart_cold(node)
        files.verify()


def test_kill_during_uploads_loses_and_leaks_nothing(deploy, minio, proxy):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio, endpoint=proxy.endpoint)
    files = Files(deployment.start())
    proxy.hold = is_pack_upload
    files.put("/file", 10 * MIB)
    wait_for(proxy.holding.is_set)
    node.kill()
    proxy.release()

    # An upload of the killed process may finish after the first inventory.
    node.config["limits"]["upkeep_interval_s"] = 2
    restart(node)
    wait_for_uploads(node)
    wait_for(lambda: sum(minio.objects(bucket).values()) < 10.1 * MIB)
    restart_cold(node)
    files.verify()


@pytest.mark.long
def test_file_in_a_lost_object_can_be_written_again(deploy, minio, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio)
    files = Files(deployment.start())
    files.put("/file", MIB)
    files.cli("get", "/file", tmp_path / "copy")
    restart_cold(node)
    # The first inventory is over when it has reported this object.
    minio.client.put_object(Bucket=bucket, Key=f"packs/{deployment.id}/node-{node.id}/stray.pack", Body=b"x")
    restart(node)
    wait_for(lambda: "stray.pack" in node.log)
    for key in minio.objects(bucket):
        minio.client.delete_object(Bucket=bucket, Key=key)
    assert files.get("/file", check=False).returncode != 0
    wait_for(lambda: metric(node, "stored_bytes") == 0)
    files.cli("put", tmp_path / "copy", "/again")
    restart_cold(node)
    files.verify()


@pytest.mark.long
def test_cold_read_uses_another_replica(deploy, minio, proxy):
    deployment = deploy(2)
    node, other = deployment.nodes
    attach(node, minio, endpoint=proxy.endpoint)
    attach(other, minio)
    files = Files(deployment.start(), "volume", "--durability", "all")
    files.put("/file", count(quick=5 * MIB, long=2 * CACHE))
    restart_cold(node)
    proxy.throttle_all()
    files.verify()
    assert metric(node, "downloaded_bytes_total") == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("kind", "options"), [("nfs", ["--primary", "region-1"]), ("volume", ["--durability", "all"])], ids=["nfs", "volume"]
)
def test_client_of_another_node_learns_the_cause(deploy, minio, proxy, kind, options):
    deployment = deploy(2)
    node, other = deployment.nodes
    attach(node, minio, endpoint=proxy.endpoint)
    files = Files(deployment.start(), kind, *options)
    files.put("/cold", MIB)
    restart_cold(node)
    proxy.throttle_all()
    with ThreadPoolExecutor() as pool:
        reading = pool.submit(files.get, "/cold", via=other, check=False)
        write = files.put("/too-much", 2 * CACHE, "--timeout", "45", via=other, check=False)

    proxy.throttle_none()
    wait_for_uploads(node)
    files.put("/after", MIB, via=other)
    files.get("/after")
    # Only the volume has a replica in the other region.
    failures = [write, reading.result()] if kind == "nfs" else [write]
    assert all(each.returncode != 0 and "object store" in each.stderr for each in failures), "".join(each.stderr for each in failures)


@pytest.mark.long
@pytest.mark.parametrize("store", ["minio", "garage"])
def test_replacement_node_serves_from_the_bucket(deploy, minio, proxy, request, store):
    server = request.getfixturevalue(store)
    deployment = deploy(4)
    *peers, lost, new = deployment.nodes
    bucket = attach(lost, server)
    attach(new, server, bucket)
    new.config["node"]["region"] = lost.region
    founders = new.config.pop("bootstrap")[:3]
    for peer in peers:
        attach(peer, minio, endpoint=proxy.endpoint)
    for node in (*peers, lost):
        node.config["bootstrap"] = founders
        node.start()
    wait_for(lambda: all(node.is_ready() for node in (*peers, lost)))
    files = Files(deployment, "volume", "--durability", "all")
    files.put("/file", 8 * MIB)
    wait_for_uploads(lost)
    # The peers keep the metadata, but cannot supply any content.
    proxy.throttle = lambda method, path: method == "GET" and path.endswith(".pack")
    for peer in peers:
        restart_cold(peer)
    lost.kill()
    shutil.rmtree(lost.directory / "data")

    restart(new)
    deployment.cli("node", "remove", lost.name, "--force", "--yes")
    wait_for(lambda: not server.packs(bucket, f"packs/{deployment.id}/node-{lost.id}/"))
    files.verify(via=new)
    assert metric(new, "adopted_packs_total") > 0
    assert metric(new, "downloaded_bytes_total") >= 8 * MIB
    assert [metric(peer, "downloaded_bytes_total") for peer in peers] == [0, 0]


@pytest.mark.long
def test_content_that_awaits_adoption_is_not_lost(deploy, minio, proxy):
    """The region's newest node has no bucket."""
    deployment = deploy(5)
    *peers, lost, new, newest = deployment.nodes
    attach(new, minio, attach(lost, minio), endpoint=proxy.endpoint)
    for node in (new, newest):
        node.config["node"]["region"] = lost.region
        founders = node.config.pop("bootstrap")[:3]
    for node in (*peers, lost):
        node.config["bootstrap"] = founders
        node.start()
    wait_for(lambda: all(node.is_ready() for node in (*peers, lost)))
    files = Files(deployment, "volume", "--durability", "all")
    files.put("/file", MIB)
    wait_for_uploads(lost)
    for node in (*peers, lost):
        node.kill()
    for peer in peers:
        for path in content_files(peer):
            path.unlink()
        peer.start()
    restart(new)
    restart(newest)

    def state():
        return (deployment.json("check", "content", check=False)["filesystems"][0]["content"] or {}).get("state")

    proxy.throttle_all()
    deployment.cli("node", "remove", lost.name, "--force", "--yes")
    assert wait_for(state) == "unreachable"
    proxy.throttle_none()
    wait_for(lambda: state() in ("single_copy", "redundant"))
    files.verify(via=new)
