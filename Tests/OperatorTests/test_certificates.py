"""Renewal, reload, expiry and revocation of certificates."""

import hashlib
import json
import os
import shutil
import socket
import ssl
import struct
import subprocess
import time

import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for
from deployments import PEER_PORT, atoll

NFS_PORT = 7449
HELLO, FATAL = 1, 5
DAY = 86_400


def openssl(*arguments, input=""):
    return subprocess.run(["openssl", "x509", *map(str, arguments)], input=input, capture_output=True, text=True, check=True).stdout


def expiry(path):
    return ssl.cert_time_to_seconds(openssl("-in", path, "-noout", "-enddate").strip().split("=")[1])


def days_left(path):
    return round((expiry(path) - time.time()) / DAY)


def install(path, text):
    temporary = path.with_suffix(".tmp")
    temporary.write_text(text)
    temporary.chmod(0o600)
    os.replace(temporary, path)


def expired(authority, path):
    request = openssl("-x509toreq", "-in", path, "-signkey", path.with_name("node-key.pem"), "-copy_extensions", "copy")
    signer = ("-CA", authority / "ca.pem", "-CAkey", authority / "ca-key.pem")
    return openssl("-req", "-copy_extensions", "copy", *signer, "-days", -1, input=request)


def files(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir() if path.is_file()}


def get(cluster, path, node=0):
    headers = {"Authorization": f"Bearer {cluster.token}"}
    return httpx.get(f"http://{cluster.nodes[node].address}{path}", headers=headers, timeout=60, **PLAIN_HTTP).raise_for_status()


def in_use(cluster, node=0):
    return get(cluster, "/v1/status", node).json()["certificate_expiry_s"]


def findings(cluster):
    report = json.loads(cluster.cli("doctor", "--json", check=False).stdout)
    return {finding["what"]: finding["grade"] for finding in report["findings"] if "certificate" in finding["what"]}


def problems(cluster):
    return [problem["message"] for problem in get(cluster, "/v1/cluster").json()["problems"] if "certificate" in problem["message"]]


def connect(node, port, holder):
    """A TLS connection to the peer or NFS port of `node`, with the certificate of the node `holder`."""
    context = ssl.create_default_context(cafile=holder.directory / "ca.pem")
    context.load_cert_chain(holder.directory / "node.pem", holder.directory / "node-key.pem")
    stream = socket.create_connection((node.host, port), 60)
    if port == NFS_PORT:
        # A NULL call with AUTH_TLS (RFC 9289).
        stream.sendall(struct.pack(">11I", 1 << 31 | 40, 1, 0, 2, 100003, 4, 0, 7, 0, 0, 0))
        with stream.makefile("rb") as reply:
            assert b"STARTTLS" in reply.read(36)
    return context.wrap_socket(stream, server_hostname=node.host)


def served(node, port):
    with connect(node, port, node) as stream:
        return ssl.cert_time_to_seconds(stream.getpeercert()["notAfter"])


def frame(kind, header):
    return struct.pack(">IBBHI", 8 + len(header), 1, kind, 0, len(header)) + header


def receive(reader):
    length, _, kind, _, _ = struct.unpack(">IBBHI", reader.read(12))
    return kind, reader.read(length - 8)


def hello(cluster, node):
    """The first frame of a node's second bulk flow (docs/formats/wire.md)."""

    def text(value):
        return struct.pack(">I", len(value)) + value.encode() + bytes(-len(value) % 4)

    header = b"ATOL" + struct.pack(">II", 1, 1_000) + text(cluster.id) + struct.pack(">Q", node.id) + text(node.region)
    header += struct.pack(">Q", 1) + hashlib.sha256(cluster.id.encode()).digest()
    return frame(HELLO, header + struct.pack(">IIIQQ", 1, 1, 0, 0, 0))


@pytest.mark.parametrize(
    ("options", "name"), [(["--node", 4, "--host", "a.example.net", "--host", "10.0.0.4"], "node.pem"), (["--client", "ci"], "client.pem")]
)
def test_renewal_replaces_one_file_and_keeps_the_identity(tmp_path, options, name):
    authority, directory = tmp_path / "authority", tmp_path / "out"
    atoll("ca", "init", authority)
    atoll("ca", "issue", authority, directory, *options, "--days", 2)
    certificate = directory / name
    assert days_left(certificate) == 2
    describe = ("-in", certificate, "-noout", "-subject", "-pubkey", "-ext", "subjectAltName,extendedKeyUsage")
    before, identity, serial = files(directory), openssl(*describe), openssl("-in", certificate, "-noout", "-serial")

    atoll("ca", "renew", authority, directory)
    assert days_left(certificate) == 365
    assert openssl(*describe) == identity
    assert openssl("-in", certificate, "-noout", "-serial") != serial
    assert [file for file, content in files(directory).items() if before.get(file) != content] == [name]

    (directory / name.replace(".pem", "-key.pem")).unlink()
    atoll("ca", "renew", authority, directory, "--days", 90)
    assert days_left(certificate) == 90


@pytest.mark.parametrize(("holder", "name"), [(["--node", 1], "node.pem"), (["--client", "ci"], "client.pem")])
def test_no_certificate_outlasts_its_authority(tmp_path, holder, name):
    authority, old, new = tmp_path / "authority", tmp_path / "old", tmp_path / "new"
    atoll("ca", "init", authority)
    assert atoll("ca", "issue", authority, old, *holder, "--days", 3650).stderr == ""
    assert atoll("ca", "renew", authority, authority, "--days", 100).stderr == ""
    for directory, result in [(old, atoll("ca", "renew", authority, old)), (new, atoll("ca", "issue", authority, new, *holder))]:
        assert expiry(directory / name) == expiry(authority / "ca.pem")
        assert f"atoll ca renew {authority} {authority}" in result.stderr


def test_a_refused_command_prints_one_line_and_changes_nothing(tmp_path):
    authority, other, directory = tmp_path / "authority", tmp_path / "other", tmp_path / "out"
    atoll("ca", "init", authority)
    atoll("ca", "init", other)
    atoll("ca", "issue", authority, directory, "--node", 1)
    before = files(directory), files(authority)
    for arguments, message in [
        (["renew", other, directory], "was not issued by the CA"),
        (["renew", other, authority], "was not issued by the CA"),
        (["renew", directory, authority], "ca-key.pem"),
        (["renew", authority, tmp_path], "no node.pem or client.pem"),
        (["renew", authority, tmp_path / "new"], "No such file"),
        (["renew", authority, directory, "--days", 0], "1 to 3650"),
        (["issue", authority, tmp_path / "new", "--node", 2, "--days", 2**62], "1 to 3650"),
    ]:
        result = atoll("ca", *arguments, check=False)
        assert result.returncode != 0 and message in result.stderr and result.stderr.count("\n") == 1, result
    assert (files(directory), files(authority)) == before
    assert not (tmp_path / "new").exists()


def test_expiry_is_reported_until_the_running_node_is_renewed(deploy):
    cluster = deploy(issue_options=["--days", 2])
    node, authority = cluster.nodes[0], cluster.authority
    certificate, trusted = node.directory / "node.pem", node.directory / "ca.pem"
    atoll("ca", "renew", authority, authority, "--days", 20)
    shutil.copy(authority / "ca.pem", trusted)
    node.config["nfs"] = {"port": NFS_PORT}
    cluster.start()
    wait_for(lambda: "nfs" in get(cluster, "/v1/status").json()["endpoints"])

    assert in_use(cluster) == {"node": expiry(certificate), "ca": expiry(trusted)}
    wait_for(lambda: "the certificate expires at" in node.log and "the CA certificate expires at" in node.log)
    assert findings(cluster) == {"certificate of node-1": "doubtful", "CA certificate of node-1": "doubtful"}
    wait_for(lambda: len(problems(cluster)) == 2)
    assert served(node, PEER_PORT) == served(node, NFS_PORT) == expiry(certificate)

    atoll("ca", "renew", authority, authority)
    atoll("ca", "renew", authority, node.directory)
    install(trusted, (authority / "ca.pem").read_text())
    assert days_left(trusted) == 3650
    renewed = {"node": expiry(certificate), "ca": expiry(trusted)}
    wait_for(lambda: in_use(cluster) == renewed)
    wait_for(lambda: served(node, PEER_PORT) == served(node, NFS_PORT) == renewed["node"])
    samples = dict(line.rsplit(" ", 1) for line in get(cluster, "/metrics").text.splitlines() if line.startswith("atoll_certificate"))
    assert {name: float(samples[f'atoll_certificate_expiry_timestamp_seconds{{certificate="{name}"}}']) for name in renewed} == renewed
    assert findings(cluster) == {"certificates": "ok"}
    wait_for(lambda: not problems(cluster))


@pytest.mark.long
def test_a_node_keeps_its_certificate_if_the_new_one_is_unusable(deploy, tmp_path):
    cluster = deploy().start()
    node = cluster.nodes[0]
    atoll("ca", "issue", cluster.authority, tmp_path / "sibling", "--node", 2, "--days", 50)
    atoll("ca", "init", tmp_path / "authority")
    atoll("ca", "issue", tmp_path / "authority", tmp_path / "foreign", "--node", 1, "--days", 50)
    own = {name: (node.directory / name).read_text() for name in ["node.pem", "node-key.pem", "ca.pem"]}
    sibling, foreign = ({name: (tmp_path / other / name).read_text() for name in own} for other in ["sibling", "foreign"])
    before = in_use(cluster)
    for replaced, message in [
        ({"node.pem": ""}, "the certificate is not PEM"),
        ({"node.pem": expired(cluster.authority, node.directory / "node.pem")}, "node.pem has expired"),
        ({"ca.pem": foreign["ca.pem"]}, "was not signed by the CA"),
        (sibling, f"is for n2 of cluster {cluster.id}"),
        (foreign, "is for n1 of cluster"),
    ]:
        for name, text in {**own, **replaced}.items():
            install(node.directory / name, text)
        wait_for(lambda message=message: message in node.log)
        assert in_use(cluster) == before
    assert node.log.count("the certificate is not PEM") == 1
    assert "certificate reloaded" not in node.log


def test_a_node_waits_for_a_seed_whose_certificate_has_expired(deploy):
    cluster = deploy(2)
    seed, joiner = cluster.nodes
    seed.config["bootstrap"] = seed.config["bootstrap"][:1]
    del joiner.config["bootstrap"]
    joiner.config["node"]["region"] = seed.region
    install(seed.directory / "node.pem", expired(cluster.authority, seed.directory / "node.pem"))
    seed.start()
    wait_for(seed.is_ready)
    assert findings(cluster) == {"certificate of node-1": "wrong"}
    joiner.start()
    wait_for(lambda: "it has expired" in joiner.log)
    atoll("ca", "renew", cluster.authority, seed.directory)
    wait_for(lambda: "joined the cluster" in joiner.log)
    assert joiner.process.poll() is None

    stranger = deploy().nodes[0]
    del stranger.config["bootstrap"]
    stranger.config["seeds"] = [f"{seed.host}:{PEER_PORT}"]
    stranger.start()
    assert stranger.process.wait(60) == 1
    assert f"reached n1 of cluster {cluster.id}" in stranger.log


@pytest.mark.long
def test_a_removed_node_is_refused_and_learns_why(deploy):
    cluster = deploy(3).start()
    first, second, removed = cluster.nodes
    wait_for(lambda: removed.name in cluster.cli("node", "list", check=False).stdout)
    removed.process.terminate()
    removed.process.wait(60)

    def is_removed():
        cluster.cli("node", "remove", removed.name, "--force", "-y", check=False)
        return "removed" in cluster.cli("node", "list", "--all", check=False).stdout

    with connect(first, PEER_PORT, removed) as stream, stream.makefile("rb") as reader:
        stream.sendall(hello(cluster, removed))
        assert receive(reader)[0] == HELLO
        wait_for(is_removed)
        kind, reason = receive(reader)
        assert kind == FATAL and b"n3 was removed from the cluster" in reason
    for node in [first, second]:
        wait_for(lambda node=node: "refusing the certificate of a removed node" in node.log)
        with connect(node, PEER_PORT, removed) as stream, stream.makefile("rb") as reader:
            stream.sendall(hello(cluster, removed))
            assert receive(reader)[0] == FATAL
    removed.start()
    assert removed.process.wait(60) == 1
    assert "n3 was removed from the cluster" in removed.log
