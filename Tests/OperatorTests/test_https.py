"""The HTTPS listener, the addresses of listeners, and the clients that use them."""

import json
import os
import shutil
import socket
import ssl
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import httpx
import pytest

from clusters import wait_for
from csi_client import MULTI_NODE_MULTI_WRITER, Client, entries
from deployments import HTTP_PORT, Deployment, atoll
from kubelets import Daemon, Kubelet

HTTPS_PORT = 7443
SDK = Path(__file__).parents[2] / "Sources/PythonSDK"


def url(node):
    return f"https://{node.host}:{HTTPS_PORT}"


def other_host(node, offset=100):
    return f"{node.host.rpartition('.')[0]}.{node.id + offset}"


def secure(deployment):
    """As the sample configuration: only HTTPS is announced."""
    for node in deployment.nodes:
        node.config["listen"] |= {"https": HTTPS_PORT, "http_host": other_host(node)}
        node.config["bootstrap"] = [{k: v for k, v in member.items() if k != "http"} for member in node.config["bootstrap"]]
    return deployment


def variables(deployment, **changes):
    return {
        "ATOLL_ENDPOINT": url(deployment.nodes[0]),
        "ATOLL_TOKEN": deployment.token,
        "ATOLL_CA_FILE": str(deployment.authority / "ca.pem"),
    } | changes


def cli(deployment, *arguments, check=True, **changes):
    return atoll(*arguments, check=check, variables=variables(deployment, **changes))


def python(deployment, code, **changes):
    environment = os.environ | variables(deployment, PYTHONPATH=str(SDK), **changes)
    return subprocess.run([sys.executable, "-c", f"import atoll\n{code}"], env=environment, capture_output=True, text=True, timeout=180)


def web(deployment, **options):
    context = ssl.create_default_context(cafile=deployment.authority / "ca.pem")
    return httpx.Client(base_url=url(deployment.nodes[0]), verify=context, trust_env=False, timeout=60, **options)


def sign(deployment, name, host, days=30):
    """A certificate from the cluster's CA that is not a node's. Returns the paths of the certificate and the key."""
    certificate, key, request = (deployment.directory / f"{name}.{suffix}" for suffix in ("pem", "key", "csr"))
    authority = ["-CA", deployment.authority / "ca.pem", "-CAkey", deployment.authority / "ca-key.pem"]
    curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    for arguments in (
        ["req", *curve, "-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{host}", "-keyout", key, "-out", request],
        ["x509", "-req", "-in", request, *authority, "-copy_extensions", "copy", "-days", str(days), "-out", certificate],
    ):
        subprocess.run(["openssl", *arguments], check=True, capture_output=True)
    return certificate, key


def served(node):
    return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((node.host, HTTPS_PORT)))


def replace(source, target):
    os.replace(shutil.copy(source, f"{target}.next"), target)


def assert_one_line(result, words):
    assert result.returncode != 0
    assert len(result.stderr.splitlines()) == 1 and words in result.stderr, result.stderr


def assert_both_refuse(deployment, cli_words, python_words, **changes):
    assert_one_line(cli(deployment, "volume", "list", check=False, **changes), cli_words)
    # With this limit, a client that retried would outlast the test.
    assert python_words in python(deployment, "atoll.Client(retry_for=3600).regions", **changes).stderr.splitlines()[-1]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    deployment = secure(Deployment(tmp_path_factory.mktemp("https"), 3))
    try:
        deployment.start()

        def is_announced():
            result = cli(deployment, "node", "list", "--json", check=False)
            return all(f"{node.host}:{HTTPS_PORT}" in result.stdout for node in deployment.nodes)

        wait_for(is_announced)
        yield deployment
    finally:
        deployment.kill()


def test_status_reaches_every_node_over_https(cluster):
    def states():
        return [node["state"] for node in json.loads(cli(cluster, "status", "--json", check=False).stdout or "{}").get("nodes", [])]

    wait_for(lambda: states() == ["ready"] * 3)
    with web(cluster, headers={"authorization": f"Bearer {cluster.token}"}) as client:
        assert all("http" not in member["endpoints"] for member in client.get("/v1/members").json()["members"])
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((cluster.nodes[0].host, HTTP_PORT))


def test_command_line_and_sdk_share_files(cluster, tmp_path):
    (tmp_path / "data").write_bytes(os.urandom(3 << 20))
    cli(cluster, "nfs", "create", "files", "--ca-file", cluster.authority / "ca.pem", ATOLL_CA_FILE="")
    cli(cluster, "nfs", "put", "files", tmp_path / "data", "/data")
    code = f"""
client = atoll.Client(ca_file={str(cluster.authority / "ca.pem")!r})
files = atoll.NetworkFileSystem.from_name("files", client=client)
assert b"".join(files.read_file("/data")) == open({str(tmp_path / "data")!r}, "rb").read()
"""
    result = python(cluster, code, ATOLL_CA_FILE="")
    assert result.returncode == 0, result.stderr


def test_system_authorities_are_trusted(cluster):
    cli(cluster, "volume", "list", ATOLL_CA_FILE="", SSL_CERT_FILE=str(cluster.authority / "ca.pem"))


def test_dashboard_login_and_requests_between_nodes(cluster):
    link = cli(cluster, "dashboard", "--print-url").stdout.split()[0]
    assert link.startswith(url(cluster.nodes[0]) + "/login?")
    with web(cluster) as browser:
        assert "; Secure" in browser.get(link).headers["set-cookie"]

        def reachable():
            return [f"https://{node['https']}" for node in browser.get("/v1/cluster").json()["nodes"] if node["reachable"]]

        wait_for(lambda: reachable() == [url(node) for node in cluster.nodes])
        headers = {"atoll-csrf": "1", "atoll-node": "2"}
        forwarded = wait_for(lambda: browser.post("/v1/login-links", json={}, headers=headers).json().get("path"))
        assert "set-cookie" in browser.get(url(cluster.nodes[1]) + forwarded).headers


@pytest.mark.long
def test_mistakes_get_one_line(cluster, tmp_path):
    node = cluster.nodes[0]
    atoll("ca", "init", tmp_path / "other")
    assert_both_refuse(cluster, "not signed by a valid CA", "ATOLL_CA_FILE", ATOLL_CA_FILE=str(tmp_path / "other/ca.pem"))
    assert_both_refuse(cluster, "No such file", "No such file", ATOLL_CA_FILE=str(tmp_path / "missing"))
    assert_both_refuse(cluster, "no certificate", "no certificate", ATOLL_CA_FILE=str(node.directory / "node.yaml"))
    assert_both_refuse(cluster, "not serve HTTPS", "not serve HTTPS", ATOLL_ENDPOINT=f"https://{other_host(node)}:{HTTP_PORT}")
    assert_both_refuse(cluster, "serves HTTPS only", "serves HTTPS only", ATOLL_ENDPOINT=f"{node.host}:{HTTPS_PORT}")


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="needs FUSE")
def test_run_mounts_over_https_and_passes_the_cluster_on(cluster, tmp_path):
    cli(cluster, "volume", "create", "mounted")
    options = ["--endpoint", url(cluster.nodes[0]), "--ca-file", "authority/ca.pem", "--mount", f"volume/mounted:{tmp_path}"]
    script = f'cd / && echo hello > {tmp_path}/a && "$ATOLL_BINARY" volume commit {tmp_path} && "$ATOLL_BINARY" volume ls mounted'
    result = atoll("run", *options, "--", "sh", "-c", script, variables={"ATOLL_TOKEN": cluster.token}, cwd=cluster.directory)
    assert "a" in result.stdout.split()


@pytest.fixture
def endpoints(cluster, dead):
    """A list in which only the last endpoint answers."""
    return ",".join([*(f"https://{address}" for address in dead), url(cluster.nodes[1])])


@pytest.mark.long
def test_command_line_and_sdk_skip_dead_endpoints(cluster, endpoints):
    cli(cluster, "nfs", "create", "listed", ATOLL_ENDPOINT=endpoints)
    result = python(cluster, 'atoll.NetworkFileSystem.from_name("listed").listdir("/")', ATOLL_ENDPOINT=endpoints)
    assert result.returncode == 0, result.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter needs root")
@pytest.mark.long
def test_csi_controller_and_driver_skip_dead_endpoints(cluster, endpoints):
    program, access = os.environ["ATOLL_BINARY"], ["--endpoint", endpoints, "--ca-file", cluster.authority / "ca.pem"]
    # The later --endpoint replaces the harness's plain one.
    with Kubelet(SimpleNamespace(program=program, token=cluster.token), cluster.nodes[0].address, *access) as kubelet:
        controller = Daemon(kubelet.directory, "controller", program, "csi", "controller", *access)
        capability = {"mount": {}, "access_mode": {"mode": MULTI_NODE_MULTI_WRITER}}
        claim = {"name": "claim", "parameters": entries({"kind": "nfs"}), "secrets": entries({"token": cluster.token})}
        try:
            controller.start()
            volume = Client(controller.socket)("CreateVolume", **claim, volume_capabilities=[capability]).volume
        finally:
            controller.kill()
        context = {entry.key: entry.value for entry in volume.volume_context}
        pod = kubelet.publish(**context)
        (pod.path / "file").write_text("from a pod")
        kubelet.unpublish_all()
    assert cli(cluster, "nfs", "get", context["name"], "/file", "-").stdout == "from a pod"


@pytest.mark.long
def test_certificate_is_replaced_without_a_restart(deploy):
    deployment = secure(deploy())
    node = deployment.nodes[0]
    files = sign(deployment, "served", node.host, days=-1)
    node.config["http"] = {"certificate_file": str(files[0]), "key_file": str(files[1])}
    deployment.start()

    def install(pair):
        replace(pair[1], files[1])
        replace(pair[0], files[0])
        return ssl.PEM_cert_to_DER_cert(pair[0].read_text())

    assert_both_refuse(deployment, "certificate expired at", "certificate has expired")
    misnamed = install(sign(deployment, "misnamed", other_host(node)))
    wait_for(lambda: served(node) == misnamed)
    assert_both_refuse(deployment, f"not valid for {node.host}", f"not valid for '{node.host}'")

    good = install(sign(deployment, "good", node.host))
    wait_for(lambda: served(node) == good)
    expired, unrelated = sign(deployment, "expired", node.host, days=-1), sign(deployment, "unrelated", node.host)
    for pair, words in ((expired, "the certificate has expired"), ((unrelated[0], expired[1]), "does not match")):
        logged = len(node.log)
        install(pair)
        wait_for(lambda words=words, logged=logged: words in node.log[logged:])
        assert served(node) == good
    cli(deployment, "volume", "list")


def test_each_listener_has_its_own_address(deploy):
    deployment = deploy()
    node = deployment.nodes[0]
    hosts = {name: other_host(node, offset) for name, offset in (("default", 10), ("http", 20), ("nfs", 30))}
    node.config["listen"] |= {"host": hosts["default"], "http_host": hosts["http"], "https": HTTPS_PORT}
    node.config["listen"] |= dict.fromkeys(("peer_host", "gossip_host", "https_host"), node.host)
    node.config["nfs"] = {"host": hosts["nfs"]}
    deployment.start()
    expected = {"peer": f"{node.host}:7400", "gossip": f"{node.host}:7400", "https": f"{node.host}:7443", "nfs": f"{hosts['nfs']}:2049"}
    with web(deployment, headers={"authorization": f"Bearer {deployment.token}"}) as client:
        wait_for(lambda: client.get("/v1/status").json().get("endpoints") == expected)
    socket.create_connection((hosts["nfs"], 2049)).close()
    for port in (7400, HTTP_PORT, HTTPS_PORT, 2049):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((hosts["default"], port))


def test_invalid_settings_are_refused_before_anything_is_created(deploy):
    node = deploy().nodes[0]
    for listen, http, words in (
        ({"https": HTTP_PORT}, {}, "listen.https: is the same port as listen.http"),
        ({"https": 70_000}, {}, "listen.https: 70000 is out of range"),
        ({"peer_host": ""}, {}, "listen.peer_host: must not be empty"),
        ({}, {"key_file": "k"}, "http.key_file: has no effect without listen.https"),
        ({"https": HTTPS_PORT}, {"key_file": "k"}, "http.certificate_file: is missing"),
        ({"https": HTTPS_PORT}, {"certificate_file": "ca.pem", "key_file": "node-key.pem"}, "the key does not match"),
    ):
        (node.directory / "node.yaml").write_text(json.dumps(node.config | {"listen": node.config["listen"] | listen, "http": http}))
        assert_one_line(atoll("node", "--config", node.directory / "node.yaml", check=False), words)
    assert not (node.directory / "data").exists()
