"""Crashes, group commit, forwarding, and the settings of the s3 section."""

import contextlib
import http.client
import re
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ReadTimeoutError

from clusters import running_cluster, wait_for
from gateways import MIB, PART, Gateway, Upload, assert_error, concurrently, etag, fails, send
from regional import Regions
from runbooks import lose
from servers import s3_client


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


@pytest.mark.long
def test_abandoned_upload_expires(deploy, kind):
    bucket = start(deploy(), upload_expiry_s=1).create(kind, "data")
    bucket.put("kept")
    upload = Upload(bucket, "k")
    wait_for(lambda: "Uploads" not in bucket.list_multipart_uploads())
    with fails("NoSuchUpload"):
        upload.part(1, b"x")
    assert bucket.listing() == ["kept"]


@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.long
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


@pytest.mark.long
def test_relayed_change_that_arrives_late_is_refused(deploy):
    deployment = deploy(3)
    primary = deployment.nodes[0]
    bucket = start(deployment).create("nfs", "data", "--primary", primary.config["node"]["region"])
    remote = bucket.via(1)
    remote.put("key", b"kept")
    primary.process.send_signal(signal.SIGSTOP)
    with pytest.raises(ReadTimeoutError):
        remote.using(bucket.gateway.key, read_timeout=1).put("key", b"late")
    time.sleep(31)
    primary.process.send_signal(signal.SIGCONT)
    url, headers = f"http://{primary.address}/metrics", {"Authorization": f"Bearer {deployment.token}"}
    wait_for(lambda: re.search(r'^atoll_s3_requests_total\S*code="503"\S* 1\b', send("GET", url, headers).text, re.MULTILINE))
    assert bucket.using(bucket.gateway.key, retries={"total_max_attempts": 8}).get("key") == b"kept"


@pytest.mark.long
def test_only_the_body_of_an_upload_may_outlast_the_timeout(deploy):
    deployment = deploy(2)
    gateway = start(deployment)
    share = gateway.create("nfs", "share", "--primary", deployment.nodes[0].config["node"]["region"])
    buckets, document = [gateway.create("volume", "data"), share], b"<Delete><Object><Key>key</Key></Object></Delete>"

    def begin(node, bucket, method, path):
        request, _ = bucket.sign(method, path, {"Content-Length": str(len(document))})
        connection = http.client.HTTPConnection(node.host, 7490, timeout=120)
        # The signature covers the first node's name.
        connection.request(method, f"/{bucket.name}/{path}", document[:-1], {"Host": f"{deployment.nodes[0].host}:7490", **request.headers})
        return connection

    for bucket in buckets:
        bucket.put("key", b"kept")
    requests = [
        (begin(node, bucket, method, path), status)
        for node in deployment.nodes
        for bucket in buckets
        for method, path, status in [("POST", "?delete", 503), ("PUT", "slow", 200)]
    ]
    time.sleep(33)
    for connection, status in requests:
        with contextlib.closing(connection):
            connection.send(document[-1:])
            assert connection.getresponse().status == status
    assert [(bucket.get("key"), bucket.get("slow")) for bucket in buckets] == [(b"kept", document)] * 2
    assert share.raw("DELETE", "key", {"atoll-arrive-by-ns": "soon"}).status_code == 400


@pytest.mark.long
def test_upload_does_not_outlast_a_pause_of_its_node(deploy):
    deployment = deploy()
    gateway, node = start(deployment), deployment.nodes[0]
    buckets = [gateway.create(kind, kind) for kind in ["volume", "nfs"]]
    uploads = []
    for bucket in buckets:
        bucket.put("key", b"kept")
        request, _ = bucket.sign("PUT", "key", {"Content-Length": "4"})
        uploads.append(http.client.HTTPConnection(node.host, 7490, timeout=120))
        uploads[-1].request("PUT", f"/{bucket.name}/key", b"la", dict(request.headers))
    url, headers = f"http://{node.address}/metrics", {"Authorization": f"Bearer {deployment.token}"}
    wait_for(lambda: re.search(r"^atoll_s3_requests_in_flight\S* 2\b", send("GET", url, headers).text, re.MULTILINE))
    node.process.send_signal(signal.SIGSTOP)
    for upload in uploads:
        upload.send(b"te")
    time.sleep(32)
    node.process.send_signal(signal.SIGCONT)
    for bucket, upload in zip(buckets, uploads, strict=True):
        with contextlib.closing(upload):
            response = upload.getresponse()
            assert response.status == 503 and b"paused" in response.read()
        assert bucket.get("key") == b"kept"
    # The node refuses changes for two seconds after it resumes.
    time.sleep(3)
    for bucket in buckets:
        bucket.put("key", b"next")


@pytest.mark.long
def test_virtual_hosts(deploy, monkeypatch):
    deployment = deploy(2)
    gateway = start(deployment, domains=["s3.test"])
    # Every name leads to the second node, which forwards to the primary region.
    bucket = gateway.create("nfs", "data", "--primary", "region-1")
    resolve, address = socket.getaddrinfo, deployment.nodes[1].host
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *rest: resolve(host if host.startswith("127.") else address, *rest))

    def client(domain, style, **config):
        return s3_client(f"http://{domain}:7490", *gateway.key, s3={"addressing_style": style}, **config)

    for domain in ["localhost", "s3.test"]:
        client(domain, "virtual").put_object(Bucket="data", Key=domain, Body=b"x")
        assert client(domain, "path").get_object(Bucket="data", Key=domain)["Body"].read() == b"x"
    assert client("s3.test", "virtual").list_objects_v2(Bucket="data")["KeyCount"] == 2
    for version in ["s3", "s3v4"]:
        signer = client("s3.test", "virtual", signature_version=version)
        url = signer.generate_presigned_url("get_object", {"Bucket": "data", "Key": "localhost"})
        assert url.startswith("http://data.s3.test") and send("GET", url).content == b"x"
    for code, name, key, body in [
        ("InvalidRequest", "data", "key", b"x"),
        ("InvalidRequest", "data", "data/key", b"x"),
        ("MalformedXML", "absent", "key", b"x"),
        ("InvalidRequest", "absent", "key", b""),
    ]:
        with fails(code):
            client("other.test", "virtual").put_object(Bucket=name, Key=key, Body=body)
    assert bucket.listing() == ["localhost", "s3.test"]
    client("s3.test", "virtual").create_bucket(Bucket="new")
    assert [each["Name"] for each in client("other.test", "path").list_buckets()["Buckets"]] == ["data", "new"]


def test_cors(deploy):
    origins = ["http://localhost:3000", "https://*.app.test"]
    bucket = start(deploy(), cors_origins=origins).create("volume", "data")
    url = bucket.client.generate_presigned_url("put_object", {"Bucket": "data", "Key": "k"})
    asking = {"Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "content-type"}
    for origin in ["http://localhost:3000", "https://a.app.test"]:
        replies = [
            send("OPTIONS", url, {"Origin": origin, **asking}),
            *(send(method, url, {"Origin": origin}) for method in ["PUT", "GET"]),
        ]
        assert [(each.status_code, each.headers["Access-Control-Allow-Origin"]) for each in replies] == [(200, origin)] * 2 + [
            (403, origin)
        ]
        assert replies[0].headers["Access-Control-Allow-Headers"] == "content-type"
        assert "ETag" in replies[1].headers["Access-Control-Expose-Headers"]
    for origin in ["http://localhost:30001", "https://app.test", "https://a.app.test.other.test", "null"]:
        assert_error(send("OPTIONS", url, {"Origin": origin, **asking}), 403, "AccessForbidden")
        assert "Access-Control-Allow-Origin" not in send("PUT", url, {"Origin": origin}).headers
    assert bucket.get_bucket_cors()["CORSRules"][0]["AllowedOrigins"] == origins


@pytest.mark.long
def test_small_requests_run_in_the_primary_region(tmp_path):
    with running_cluster(tmp_path / "cluster", regions=["near", "far"]) as cluster:
        nodes = sorted(cluster.nodes, key=lambda node: node["region"])
        gateway = Gateway(cluster, [f"http://{node['endpoints']['s3']}" for node in nodes])
        bucket = gateway.create("nfs", "data", "--primary", "near")
        metrics = f"http://{nodes[1]['endpoints']['http'].removeprefix('http://')}/metrics"
        bucket.put("a/b/k", b"x")
        wait_for(lambda: re.search(r"^atoll_s3_requests_total\S*200\S* 1\b", send("GET", metrics).text, re.MULTILINE), timeout=10)
        assert bucket.raw("GET", "a/b/k", {"If-None-Match": etag(b"x")}).status_code == 304
        bucket.put("large", PART)
        assert (bucket.get("large"), bucket.get("large", Range="bytes=1-2")) == (PART, PART[1:3])
        cluster.cli("fault", "isolate", "far")
        with pytest.raises(ReadTimeoutError):
            bucket.using(gateway.key, read_timeout=1).head_object(Key="a/b/k")


def test_primary_region_without_an_s3_listener(deploy):
    deployment = deploy(2)
    deployment.nodes[1].config["s3"] = {"port": 7490}
    bucket = Gateway(deployment.start(), [f"http://{deployment.nodes[1].host}:7490"]).create("nfs", "data", "--primary", "region-1")
    bucket.put("k", b"x")
    assert bucket.get("k") == b"x"


@pytest.mark.long
def test_a_node_that_is_behind_in_an_isolated_region_relays_to_its_neighbour(tmp_path):
    world = Regions(tmp_path, ["berlin", "berlin", "paris", "ohio", "tokyo"])
    _, returning, *others = world.nodes
    try:
        bucket = start(world).create("volume", "data")
        wait_for(lambda: bucket.via(1).listing() == [])
        # The key and the volume must have reached its disk.
        time.sleep(3)
        lose(world, returning)
        bucket.put("key", b"new")
        lose(world, *others)
        returning.start()
        wait_for(returning.is_ready)
        # Its neighbour's first report arrives within this time.
        time.sleep(4)
        assert bucket.via(1).get("key") == b"new"
    finally:
        world.kill()
