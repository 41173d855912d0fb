"""Tokens stay encrypted, and bad certificates are refused or reported, also while only some nodes have HTTPS."""

import json
import os
import socket
import ssl
import struct

import httpx
import pytest

from clusters import wait_for
from deployments import HTTP_PORT, PEER_PORT, Deployment, atoll
from test_certificates import NFS_PORT, connect, expiry, findings, frame, get, in_use, install, problems, receive
from test_https import HTTPS_PORT, assert_one_line, cli, other_host, replace, sign, url, web

MESSAGE = 2


def bearer(token):
    return {"authorization": f"Bearer {token}"}


def plain(deployment, token=None):
    headers = bearer(token or deployment.token)
    return httpx.Client(base_url=f"http://{deployment.nodes[0].address}", headers=headers, trust_env=False, timeout=60)


def open_on_second_node(client, volume):
    """The client's own node forwards the session."""
    path = f"/v1/filesystems/{volume}/sessions"
    return int(wait_for(lambda: client.post(path, json={}, headers={"atoll-node": "2"}).json().get("session")))


def streamed_stat(deployment, token, session, secure=False):
    """The answer to a `stat` of the root on a new operations connection (docs/formats/wire.md)."""
    node = deployment.nodes[0]
    stream = socket.create_connection((node.host, HTTPS_PORT if secure else HTTP_PORT), 90)
    if secure:
        stream = ssl.create_default_context(cafile=deployment.authority / "ca.pem").wrap_socket(stream, server_hostname=node.host)
    with stream, stream.makefile("rb") as reader:
        upgrade = "Connection: upgrade\r\nUpgrade: atoll-operations/1"
        stream.sendall(f"GET /v1/operations HTTP/1.1\r\nHost: node\r\nAuthorization: Bearer {token}\r\n{upgrade}\r\n\r\n".encode())
        assert b" 101 " in reader.readline()
        while reader.readline().strip():
            pass
        operation = b'{"op": "stat", "path": "/"}'
        header = struct.pack(">QIQIII", 1, 1, session, 60_000, 0, len(operation)) + operation + bytes(-len(operation) % 4)
        stream.sendall(frame(MESSAGE, header))
        kind, answer = receive(reader)
        assert kind == MESSAGE, answer
        return answer[8:]


def is_outcome(answer):
    return answer.startswith(struct.pack(">I", 1))


def create_volume(deployment, name):
    deployment.cli("volume", "create", name)
    return get(deployment, f"/v1/filesystems?kind=volume&name={name}").json()["filesystems"][0]["id"]


def start_without_https_on_second_node(deployment):
    deployment.nodes[0].config["listen"]["https"] = HTTPS_PORT
    deployment.start()
    wait_for(lambda: [node["reachable"] for node in get(deployment, "/v1/cluster").json()["nodes"]] == [True, True])
    return deployment


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    deployment = Deployment(tmp_path_factory.mktemp("mixed"), 2)
    try:
        yield start_without_https_on_second_node(deployment)
    finally:
        deployment.kill()


def test_an_https_request_is_not_forwarded_over_plain_http(mixed):
    volume = create_volume(mixed, "forwarded")
    with web(mixed, headers=bearer(mixed.token)) as secure, plain(mixed) as clear:
        session = open_on_second_node(clear, volume)
        sessions = f"/v1/filesystems/{volume}/sessions"
        wait_for(lambda: "over plain HTTP to node-2" in secure.post(sessions, json={}, headers={"atoll-node": "2"}).text)

        path, stat = f"/v1/sessions/{session}/operations", {"op": "stat", "path": "/"}
        words = f"over plain HTTP to the node at {mixed.nodes[1].address}"
        assert words in secure.post(path, json=stat).text
        assert words.encode() in streamed_stat(mixed, mixed.token, session, secure=True)
        # A proxy that ends TLS may stand in front of a cluster without HTTPS.
        wait_for(lambda: clear.post(path, json=stat, headers={"x-forwarded-proto": "https"}).is_success)


def test_the_survey_and_the_probe_skip_a_node_without_https(mixed):
    with web(mixed, headers=bearer(mixed.token)) as secure:
        assert [node["reachable"] for node in secure.get("/v1/cluster").json()["nodes"]] == [True, False]
        wait_for(lambda: "Node node-2 has no HTTPS listener" in secure.get("/v1/cluster").text)
        app = secure.post("/v1/apps", json={"name": "probe", "lease_s": 600}).raise_for_status().json()
        created = secure.post("/v1/filesystems", json={"kind": "nfs", "mode": "ephemeral", "owner": app["id"]}).raise_for_status().json()
        assert "node node-2 has no HTTPS listener" in secure.post("/v1/probe", json={"filesystem": created["id"]}).text


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="needs FUSE")
def test_an_https_client_sends_no_token_to_commit_a_plain_mount(mixed, tmp_path):
    mixed.cli("volume", "create", "mounted")
    script = f'ATOLL_TOKEN=invalid ATOLL_ENDPOINT={url(mixed.nodes[0])} "$ATOLL_BINARY" volume commit {tmp_path}'
    result = mixed.cli("run", "--mount", f"volume/mounted:{tmp_path}", "--", "sh", "-c", script, check=False)
    assert result.returncode == 0, result.stderr


def test_a_forwarded_session_outlives_the_token_that_opened_it(deploy):
    deployment = start_without_https_on_second_node(deploy(2))
    with plain(deployment) as client:
        session = open_on_second_node(client, create_volume(deployment, "data"))
    new = "the-next-admin-token-of-this-cluster"
    for node in deployment.nodes:
        install(node.directory / "admin-token", new)
    for node in deployment.nodes:
        wait_for(lambda node=node: "reloaded the admin token file" in node.log)
    wait_for(lambda: is_outcome(streamed_stat(deployment, new, session)))


@pytest.mark.long
def test_doctor_fails_a_node_whose_certificate_it_refuses(deploy):
    deployment = deploy(2)
    for node in deployment.nodes:
        node.config["listen"]["https"] = HTTPS_PORT
    second = deployment.nodes[1]
    certificate, key = sign(deployment, "expired", second.host, days=-1)
    second.config["http"] = {"certificate_file": str(certificate), "key_file": str(key)}
    deployment.start()

    def report():
        found = json.loads(cli(deployment, "doctor", "--json", check=False).stdout)["findings"]
        return [finding for finding in found if finding["what"].startswith("certificate")]

    [finding] = wait_for(lambda: "expired at" in str(found := report()) and found)
    assert (finding["what"], finding["grade"]) == ("certificate of node-2", "wrong")


def test_the_expiry_of_the_https_certificate_is_reported(deploy):
    deployment = deploy()
    node = deployment.nodes[0]
    certificate, key = sign(deployment, "served", node.host, days=2)
    node.config["listen"]["https"] = HTTPS_PORT
    node.config["http"] = {"certificate_file": str(certificate), "key_file": str(key)}
    deployment.start()
    assert in_use(deployment)["https"] == expiry(certificate)
    samples = dict(line.rsplit(" ", 1) for line in get(deployment, "/metrics").text.splitlines() if line.startswith("atoll_certificate"))
    assert float(samples['atoll_certificate_expiry_timestamp_seconds{certificate="https"}']) == expiry(certificate)
    wait_for(lambda: "the HTTPS certificate expires at" in node.log)
    wait_for(lambda: findings(deployment) == {"HTTPS certificate of node-1": "doubtful"})
    wait_for(lambda: len(problems(deployment)) == 1)

    renewed = sign(deployment, "renewed", node.host, days=90)
    replace(renewed[1], key)
    replace(renewed[0], certificate)
    wait_for(lambda: in_use(deployment)["https"] == expiry(certificate))
    wait_for(lambda: findings(deployment) == {"certificates": "ok"})


@pytest.mark.long
def test_nfs_refuses_the_certificate_of_a_removed_node(deploy):
    deployment = deploy(3)
    first, second, removed = deployment.nodes
    first.config["nfs"] = {"port": NFS_PORT, "tls": "required", "require_certificate": True}
    deployment.start()
    wait_for(lambda: "nfs" in get(deployment, "/v1/status").json()["endpoints"])
    wait_for(lambda: removed.name in deployment.cli("node", "list", check=False).stdout)
    removed.process.terminate()
    removed.process.wait(60)

    def answers(stream):
        """Whether a NULL call gets a reply."""
        stream.sendall(struct.pack(">11I", 1 << 31 | 40, 2, 0, 2, 100003, 4, 0, 0, 0, 0, 0))
        with stream.makefile("rb") as reader:
            return len(reader.read(28)) == 28

    def is_removed():
        deployment.cli("node", "remove", removed.name, "--force", "-y", check=False)
        return "removed" in deployment.cli("node", "list", "--all", check=False).stdout

    with connect(first, NFS_PORT, removed) as stream:
        assert answers(stream)
        wait_for(is_removed)
        wait_for(lambda: "refusing the certificate of a removed node" in first.log)
        assert not answers(stream)
    for holder, is_accepted in ((removed, False), (second, True)):
        with connect(first, NFS_PORT, holder) as stream:
            assert answers(stream) == is_accepted


@pytest.mark.parametrize("is_name", [False, True])
def test_a_listener_is_announced_at_its_own_address_unless_the_node_has_a_name(deploy, is_name):
    deployment = deploy()
    node = deployment.nodes[0]
    node.config["listen"] |= {"https": HTTPS_PORT, "https_host": other_host(node)}
    node.config["advertise_host"] = "localhost" if is_name else node.host
    deployment.start()
    announced = wait_for(lambda: get(deployment, "/v1/status").json()["endpoints"].get("https"))
    assert announced == f"{'localhost' if is_name else other_host(node)}:{HTTPS_PORT}"


def test_a_joining_node_confines_plain_http_unless_told_otherwise(tmp_path):
    authority = tmp_path / "authority"
    atoll("ca", "init", authority)
    joining = ["--node", 4, "--host", "127.0.0.4", "--name", "d", "--region", "east", "--seed", f"127.0.0.1:{PEER_PORT}"]
    for name, flags in (("open", ["--plain-http"]), ("default", []), ("confined", ["--https-only"])):
        atoll("ca", "issue", authority, tmp_path / name, *joining, *flags)
        text = (tmp_path / name / "node.yaml").read_text()
        assert "https: 7443" in text and ("http_host: 127.0.0.1" in text) == (name != "open")
    assert_one_line(atoll("ca", "issue", authority, tmp_path / "new", "--node", 5, "--https-only", check=False), "only to node.yaml")
    assert not (tmp_path / "new").exists()
