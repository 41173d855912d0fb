"""Crashes, group commit, forwarding, and the settings of the s3 section."""

import re
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from gateways import MIB, PART, Gateway, Upload, concurrently, etag, fails, send


def start(deployment, **settings):
    for node in deployment.nodes:
        node.config["s3"] = {"port": 7490, **settings}
        node.config["listen"]["https"] = 7443
    scheme = "https" if settings.get("tls") else "http"
    return Gateway(deployment.start(), [f"{scheme}://{node.host}:7490" for node in deployment.nodes])


def test_acknowledged_put_survives_sigkill(deploy, kind):
    deployment = deploy()
    bucket = start(deployment).create(kind, "data")
    objects = {"large": PART, "small": b"x"}
    concurrently(lambda key: bucket.put(key, objects[key]), objects)
    deployment.kill()
    deployment.start()
    bucket = bucket.using(bucket.gateway.key, retries={"total_max_attempts": 8})
    assert {key: bucket.get(key) for key in objects} == objects


def test_concurrent_puts_share_commits(deploy):
    deployment = deploy(3)
    bucket = start(deployment).create("volume", "data", "--durability", "all")
    bucket.put("first")
    url, headers = f"http://{deployment.nodes[0].address}/metrics", {"Authorization": f"Bearer {deployment.token}"}
    # No commit finishes while a region is paused, so the requests queue up behind the first.
    deployment.nodes[2].process.send_signal(signal.SIGSTOP)
    with ThreadPoolExecutor(20) as pool:
        puts = [pool.submit(bucket.put, str(number), b"x") for number in range(20)]
        wait_for(lambda: re.search(r"^atoll_s3_requests_in_flight\S* 20\b", send("GET", url, headers).text, re.MULTILINE))
        deployment.nodes[2].process.send_signal(signal.SIGCONT)
    assert {put.result()["ETag"] for put in puts} == {etag(b"x")}
    assert len(bucket.listing()) == 21
    assert 2 <= deployment.cli("volume", "history", "data", "--json").stdout.count('"S3"') <= 10


def test_abandoned_upload_expires(deploy, kind):
    bucket = start(deploy(), upload_expiry_s=1).create(kind, "data")
    bucket.put("kept")
    upload = Upload(bucket, "k")
    wait_for(lambda: "Uploads" not in bucket.list_multipart_uploads())
    with fails("NoSuchUpload"):
        upload.part(1, b"x")
    assert bucket.listing() == ["kept"]


@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.long(tls=False)
def test_node_without_a_replica_forwards(deploy, monkeypatch, tls):
    # A region has at most three replicas of a file system.
    deployment = deploy(4)
    for node, founder in zip(deployment.nodes, deployment.nodes[0].config["bootstrap"], strict=True):
        node.config["node"]["region"] = founder["region"] = "region-1"
    monkeypatch.setenv("AWS_CA_BUNDLE", str(deployment.authority / "ca.pem"))
    gateway = start(deployment, tls=tls)
    for kind in ["volume", "nfs"]:
        bucket = gateway.create(kind, kind)
        for node in map(bucket.via, range(4)):
            node.put("a +é", PART[: MIB + 1])
            assert node.get("a +é") == PART[: MIB + 1]
            assert node.head_object(Key="a +é")["ContentLength"] == MIB + 1
            node.copy_object(Key="k", CopySource=f"{kind}/a +é")
            upload = Upload(node, "k")
            upload.complete(upload.part(1, b"x"))
            node.put("empty")
            node.delete_object(Key="k")
            assert node.listing() == ["a +é", "empty"]
            with fails("NoSuchKey"):
                node.get("k")
