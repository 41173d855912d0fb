"""Renewal, revocation and replacement of the CA's key over the API."""

import contextlib
import json
import shutil
import socket
import ssl
import struct
import subprocess
import threading

import pytest

from clusters import wait_for
from deployments import atoll
from test_certificates import days_left, files
from test_https import HTTPS_PORT, cli, secure, url, variables, web


def start(deploy, count=3):
    deployment = secure(deploy(count))
    deployment.start()
    wait_for(lambda: cli(deployment, "volume", "create", "data", check=False).returncode in (0, 2))
    wait_for(lambda: ca(deployment, "renew", "--all", check=False).returncode == 0)
    return deployment


def ca(deployment, command, *arguments, authority=None, **options):
    """With the token and the CA file of the CA directory."""
    return atoll("ca", command, authority or deployment.authority, *arguments, "--endpoint", url(deployment.nodes[0]), **options)


def served(node, tmp_path):
    (tmp_path / "served.pem").write_text(ssl.get_server_certificate((node.host, HTTPS_PORT)))
    return tmp_path / "served.pem"


def restart(node):
    node.kill()
    node.start()
    wait_for(node.is_ready)


def reaches_every_node(deployment):
    with web(deployment, headers={"authorization": f"Bearer {deployment.token}"}) as client:
        return all(client.get("/v1/certificate", headers={"atoll-node": str(node.id)}).is_success for node in deployment.nodes)


@pytest.mark.long
def test_one_command_renews_every_node_for_good(deploy, tmp_path):
    deployment = start(deploy)
    first, _, third = deployment.nodes
    installed = {name: content for name, content in files(third.directory).items() if name.endswith(".pem")}
    report = json.loads(ca(deployment, "renew", "--all", "--days", 90, "--json").stdout)
    assert [(each["name"], each["error"]) for each in report["nodes"]] == [(node.name, None) for node in deployment.nodes]
    assert [days_left(served(node, tmp_path)) for node in deployment.nodes] == [90] * 3
    assert installed.items() <= files(third.directory).items()

    third.kill()
    missed = ca(deployment, "renew", "--all", "--days", 60, check=False)
    assert missed.returncode == 1 and third.name in missed.stderr
    restart(third)
    assert [days_left(served(node, tmp_path)) for node in deployment.nodes] == [60, 60, 90]

    # A file that the operator installs later takes precedence.
    atoll("ca", "renew", deployment.authority, first.directory, "--days", 45)
    wait_for(lambda: days_left(served(first, tmp_path)) == 45)


@pytest.mark.long
def test_the_admin_token_alone_changes_no_trust(deploy, tmp_path):
    deployment = start(deploy, 1)
    atoll("ca", "init", tmp_path / "other")
    with web(deployment, headers={"authorization": f"Bearer {deployment.token}"}) as client:
        before = client.get("/v1/certificate").json()
        for signature in [None, "", "3006020101020101"]:
            update = before | {"ca": before["ca"] + (tmp_path / "other/ca.pem").read_text(), "signature": signature}
            assert client.post("/v1/certificate", json=update).status_code == 400
        for command in [["renew", "--all"], ["rotate", "--step", "add"], ["revoke", "--client", "any"]]:
            untouched = files(tmp_path / "other")
            assert ca(deployment, *command, authority=tmp_path / "other", variables=variables(deployment), check=False).returncode == 1
            assert files(tmp_path / "other") == untouched
        assert client.get("/v1/certificate").json() == before and "PRIVATE" not in json.dumps(before)


@pytest.mark.long
def test_the_key_is_replaced_while_clients_write(deploy, tmp_path):
    deployment = start(deploy)
    old = shutil.copytree(deployment.authority, tmp_path / "old")
    atoll("ca", "issue", old, tmp_path / "client", "--client", "backup")
    failures, done = [], threading.Event()

    def write():
        while not done.is_set():
            result = cli(deployment, "volume", "put", "data", __file__, "/file", "--force", "--wait", "all", check=False)
            failures.extend([result.stderr] * bool(result.returncode))

    assert ca(deployment, "rotate", "--step", "use", check=False).returncode == 2
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for step in ["add", "add", "use", "use", "remove", "remove"]:
            ca(deployment, "rotate", "--step", step)
            assert reaches_every_node(deployment)
    finally:
        done.set()
        writer.join()
    assert not failures
    assert cli(deployment, "volume", "list", check=False, ATOLL_CA_FILE=str(old / "ca.pem")).returncode == 1
    assert (deployment.authority / "ca.pem").read_text().count("BEGIN") == 1
    assert (old / "ca-key.pem").read_bytes() not in files(deployment.authority).values()

    atoll("ca", "renew", deployment.authority, tmp_path / "client")
    subprocess.run(
        ["openssl", "verify", "-x509_strict", "-CAfile", deployment.authority / "ca.pem", tmp_path / "client/client.pem"], check=True
    )
    for node in deployment.nodes:
        restart(node)
    wait_for(lambda: cli(deployment, "volume", "put", "data", __file__, "/after", "--force", "--wait", "all", check=False).returncode == 0)


@pytest.mark.long
def test_a_rotation_waits_for_a_node_that_is_down(deploy):
    deployment = start(deploy)
    last = deployment.nodes[-1]
    key = (deployment.authority / "ca-key.pem").read_bytes()
    last.kill()
    for step in ["add", "use"]:
        assert last.name in ca(deployment, "rotate", "--step", step, check=False).stderr
    assert (deployment.authority / "ca-key.pem").read_bytes() == key
    restart(last)
    wait_for(lambda: reaches_every_node(deployment))
    ca(deployment, "rotate", "--step", "use")
    last.kill()
    assert last.name in ca(deployment, "rotate", "--step", "remove", check=False).stderr
    assert (deployment.authority / "ca.pem").read_text().count("BEGIN") == 2


@pytest.mark.long
def test_the_old_key_goes_only_when_nothing_needs_it_and_never_returns(deploy, tmp_path):
    deployment = secure(deploy())
    [node], own = deployment.nodes, tmp_path / "own"
    for directory in [own, tmp_path / "leaked"]:
        atoll("ca", "issue", deployment.authority, directory, "--node", 9, "--host", node.host)
    node.config["http"] = {"certificate_file": str(own / "node.pem"), "key_file": str(own / "node-key.pem")}
    deployment.start()
    ca(deployment, "rotate", "--step", "add")
    both = (deployment.authority / "ca.pem").read_text()
    assert "http.certificate_file" in ca(deployment, "rotate", "--step", "use").stdout
    assert "http.certificate_file" in ca(deployment, "rotate", "--step", "remove", check=False).stderr
    atoll("ca", "renew", deployment.authority, own, "--days", 77)
    wait_for(lambda: days_left(served(node, tmp_path)) == 77)
    ca(deployment, "rotate", "--step", "remove")

    for directory in [node.directory, tmp_path / "leaked"]:
        (directory / "ca.pem").write_text(both)
    restart(node)
    with pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
        peer_reply(node, tmp_path / "leaked")
    shutil.copy(tmp_path / "leaked/node.pem", node.directory)
    wait_for(lambda: "tls_dir of node-1" in cli(deployment, "doctor", check=False).stdout)


def peer_reply(node, directory):
    """What the peer port says to a connection with the certificate in `directory`."""
    context = ssl.create_default_context(cafile=directory / "ca.pem")
    context.load_cert_chain(directory / "node.pem", directory / "node-key.pem")
    with context.wrap_socket(socket.create_connection((node.host, 7400), 60), server_hostname=node.host) as connection:
        return connection.recv(4096)


@pytest.mark.long
def test_a_revoked_key_is_refused_even_after_a_restart(deploy, tmp_path):
    deployment = start(deploy, 2)
    first, second = deployment.nodes
    stale = shutil.copytree(deployment.authority, tmp_path / "stale")
    leaked = shutil.copytree(second.directory, tmp_path / "leaked", ignore=shutil.ignore_patterns("data"))
    assert "is using this key" in ca(deployment, "revoke", leaked / "node.pem", check=False).stderr

    atoll("ca", "issue", deployment.authority, tmp_path / "new", "--node", second.id, "--host", second.host, "--days", 77)
    for name in ["node-key.pem", "node.pem"]:
        shutil.copy(tmp_path / "new" / name, second.directory)
    wait_for(lambda: days_left(served(second, tmp_path)) == 77)
    ca(deployment, "revoke", leaked / "node.pem")
    for name in ["node-key.pem", "node.pem"]:
        shutil.copy(leaked / name, second.directory)
    wait_for(lambda: "node.pem is revoked" in second.log)
    assert days_left(served(second, tmp_path)) == 77
    (first.directory / "ca.pem").write_text("An old copy.\n" + (stale / "ca.pem").read_text())
    restart(first)
    assert b"is revoked" in peer_reply(first, leaked)
    wait_for(lambda: '"interface":"peer"' in (first.directory / "data/audit/audit.log").read_text())
    wait_for(lambda: cli(deployment, "volume", "create", "after", check=False).returncode in (0, 2))
    assert "revoked" in atoll("ca", "renew", deployment.authority, leaked, check=False).stderr
    # A copy of the CA directory from before must not undo the revocation.
    assert "lacks" in ca(deployment, "renew", "--all", authority=stale, check=False).stdout
    atoll("ca", "renew", deployment.authority, deployment.authority)
    assert "Revoked: key" in (deployment.authority / "ca.pem").read_text()


@pytest.mark.parametrize("by_name", [False, True])
def test_nfs_closes_the_connection_of_a_revoked_client(deploy, tmp_path, by_name):
    deployment = secure(deploy())
    [node] = deployment.nodes
    node.config["nfs"] = {"port": 7449, "tls": "required", "require_certificate": True}
    deployment.start()
    for name in ["good", "bad"]:
        atoll("ca", "issue", deployment.authority, tmp_path / name, "--client", name)
    with nfs_connection(node, tmp_path / "good") as good, nfs_connection(node, tmp_path / "bad") as bad:
        assert answers(good) and answers(bad)
        ca(deployment, "revoke", *(["--client", "bad"] if by_name else [tmp_path / "bad/client.pem"]))
        assert answers(good) and not answers(bad)
        assert f"revoked {'client bad' if by_name else 'key'}" in (node.directory / "data/audit/audit.log").read_text()
    with nfs_connection(node, tmp_path / "bad") as bad:
        assert not answers(bad)


def null_call(flavor):
    return struct.pack(">11I", 0x8000_0028, 1, 0, 2, 100_003, 4, 0, flavor, 0, 0, 0)


def nfs_connection(node, directory):
    context = ssl.create_default_context(cafile=directory / "ca.pem")
    context.load_cert_chain(directory / "client.pem", directory / "client-key.pem")
    connection = socket.create_connection((node.host, 7449), 60)
    connection.sendall(null_call(7))
    assert b"STARTTLS" in connection.recv(4096)
    return context.wrap_socket(connection, server_hostname=node.host)


def answers(connection):
    with contextlib.suppress(OSError):
        connection.sendall(null_call(0))
        return bool(connection.recv(4096))
    return False
