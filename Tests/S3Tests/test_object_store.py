"""Nodes with a healthy bucket."""

import os
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from bucket_nodes import CACHE, MIB, Files, attach, disk_bytes, metric, restart, restart_cold, wait_for_uploads, write_credentials
from clusters import wait_for
from deployments import atoll
from servers import Proxy
from tiers import LONG, count


@pytest.fixture(params=["minio", pytest.param("garage", marks=pytest.mark.long)])
def server(request):
    return request.getfixturevalue(request.param)


def peak_memory(node):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) << 10


def peak_disk(node, action):
    with ThreadPoolExecutor() as pool:
        running, peak = pool.submit(action), 0
        while not running.done():
            # A scan is not atomic: it can count both an evicted file and the data that replaced it.
            peak = max(peak, min(disk_bytes(node), disk_bytes(node)))
            time.sleep(0.02)
        running.result()
    return peak


@pytest.mark.long
@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_ten_times_the_cache_is_stored_and_read(deploy, server, kind):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, server)
    files, size = Files(deployment.start(), kind), 10 * CACHE
    files.put("/warm-up", MIB)
    idle = peak_memory(node)

    # Pack headers and footers are not reserved in advance.
    assert peak_disk(node, lambda: files.put("/large", size)) <= CACHE + MIB
    wait_for_uploads(node)
    assert peak_memory(node) - idle < size
    assert size < metric(node, "stored_bytes") <= sum(server.packs(bucket).values()) < 1.2 * size
    assert metric(node, "uploaded_bytes_total") > size

    restart(node)
    assert peak_disk(node, files.verify) <= CACHE + MIB
    assert peak_memory(node) - idle < size
    assert metric(node, "downloaded_bytes_total") >= size - CACHE


def test_gc_frees_the_bucket(deploy, server):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, server)
    files = Files(deployment.start())
    files.put("/kept", MIB // 4)
    files.put("/large", count(quick=CACHE + 4 * MIB, long=2 * CACHE))
    wait_for_uploads(node)
    files.cli("rm", "/large")
    files.cli("prune", "--keep", 1, "--yes")
    wait_for(lambda: deployment.cli("gc") and sum(server.objects(bucket).values()) < MIB, timeout=120)
    restart_cold(node)
    files.get("/kept")


@pytest.mark.long
def test_https_needs_the_right_ca_file(deploy, minio, tmp_path):
    atoll("ca", "init", tmp_path / "ca")
    atoll("ca", "issue", tmp_path / "ca", tmp_path / "tls", "--node", 1, "--host", "127.0.0.1")
    deployment = deploy()
    [node] = deployment.nodes
    with Proxy(minio, tls=(tmp_path / "tls/node.pem", tmp_path / "tls/node-key.pem")) as proxy:
        bucket = attach(node, minio, endpoint=proxy.endpoint)
        files = Files(deployment.start())
        files.put("/file", 3 * MIB)
        wait_for(lambda: "certificate is not trusted" in node.log)
        assert not minio.objects(bucket)

        node.config["object_store"]["ca_file"] = str(tmp_path / "ca/ca.pem")
        restart(node)
        restart_cold(node)
        files.verify()


def test_credentials_are_replaced_without_a_restart(deploy, minio):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio)
    write_credentials(node, minio.access_key_id, "outdated-secret")
    Files(deployment.start()).put("/file", MIB)
    wait_for(lambda: "SignatureDoesNotMatch" in node.log)

    write_credentials(node, minio.access_key_id, minio.secret_access_key)
    wait_for_uploads(node)
    assert minio.packs(bucket)
    assert "outdated-secret" not in node.log
    assert minio.secret_access_key not in node.log


def install_first_release(deployment):
    """Gives the node the data of the first release, and certificates for the cluster that the data belongs to."""
    [node] = deployment.nodes
    archive = Path(__file__).parents[1] / "ProcessTests/Fixtures/first-release.tar.gz"
    subprocess.run(["tar", "-xzf", archive, "--no-same-owner", "-C", node.directory], check=True)
    cluster = (node.directory / "cluster-id").read_text()
    command = ["openssl", "req", "-x509", "-new", "-config", os.devnull, "-key", "ca-key.pem", "-out", "ca.pem", "-days", "3650"]
    for extension in ["basicConstraints=CA:TRUE", "subjectKeyIdentifier=hash", f"subjectAltName=URI:atoll://{cluster}/authority"]:
        command += ["-addext", extension]
    subprocess.run([*command, "-subj", f"/CN={cluster}"], cwd=deployment.authority, check=True)
    atoll("ca", "issue", deployment.authority, deployment.directory / "issued", "--node", 1, "--host", node.host)
    shutil.copytree(deployment.directory / "issued", node.directory, dirs_exist_ok=True)
    node.config["cluster"] = {"id": cluster, "name": "local"}
    for identity in (node.config["node"], *node.config["bootstrap"]):
        identity.update(name="a-1", region="a")


def test_data_of_the_first_release_moves_to_a_bucket(deploy, minio):
    def numbers(count):
        return "".join(f"{number}\n" for number in range(1, count + 1))

    deployment = deploy()
    [node] = deployment.nodes
    install_first_release(deployment)
    attach(node, minio)
    deployment.start()
    wait_for_uploads(node)
    Files(deployment).put("/evicts-the-old-pack", 2 * CACHE)
    assert not (node.directory / "data/chunks/packs/0000000001.pack").exists()

    restart_cold(node)
    for version, note, last in [(2, "one\n", 5000), (3, "two\n", 5000), (4, "two\n", 6000)]:
        assert deployment.cli("volume", "get", "data", "/note", "-", "--at", version).stdout == note
        assert deployment.cli("volume", "get", "data", "/dir/numbers", "-", "--at", version).stdout == numbers(last)
    assert deployment.cli("nfs", "get", "share", "/numbers", "-").stdout == numbers(4000)
    assert metric(node, "downloaded_bytes_total") > 0

    node.kill()
    atoll("check", "namespace", node.directory / "data")
    del node.config["object_store"]
    node.start()
    assert node.process.wait(60) != 0
    assert "restore object_store" in node.log


@pytest.mark.long
def test_conformance_suites(server):
    bundle = Path(os.environ.get("ATOLL_TEST_BUNDLE") or Path(os.environ["ATOLL_BINARY"]).with_name("atollPackageTests.xctest"))
    if not bundle.exists():
        pytest.skip(f"{bundle} is not built")
    bucket, suites = server.make_bucket(), ["ChunkStoreContractTests", "BucketContractTests"]
    command = [bundle, "--testing-library", "swift-testing", "--filter", "|".join(suites), "--no-parallel"]
    variables = os.environ | server.variables | {"ATOLL_TEST_BUCKET": f"s3://{bucket}"} | ({"ATOLL_TEST_LONG": "1"} if LONG else {})
    result = subprocess.run(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == 0, result.stdout
    assert re.search(r"Test run with [1-9]\d* tests", result.stdout), result.stdout
    assert all(f"Suite {suite} passed" in result.stdout for suite in suites), result.stdout
    assert server.objects(bucket)
