"""`nfs.default_access`, `nfs.privileged_ports`, and the warning of `doctor` about an open export."""

import errno
import json
import os
import shutil
import socket
import struct
import subprocess

import pytest

from clusters import wait_for

PORT = 20490
NOENT, ROFS, TOO_WEAK = 2, 30, "AUTH_TOOWEAK"
PUTROOTFH, LOOKUP, REMOVE = 24, 15, 28


def words(*values):
    return struct.pack(f">{len(values)}I", *values)


def string(text):
    return words(len(text)) + text.encode() + bytes(-len(text) % 4)


def connect(node, source, ports):
    for port in ports:
        try:
            return socket.create_connection((node.host, PORT), timeout=60, source_address=(source, port))
        except PermissionError:
            pytest.skip("binding a privileged port needs root")
        except OSError as error:
            if error.errno not in (errno.EADDRINUSE, errno.EADDRNOTAVAIL):
                raise
    raise AssertionError("no free source port")


def remove_missing_file(node, source, ports=(0,)):
    """Sends an NFSv4.0 REMOVE as root. Returns its status, which is NOENT for a client that may write, or TOO_WEAK."""
    credential = words(0) + string("test") + words(0, 0, 0)
    call = words(1, 0, 2, 100003, 4, 1, 1, len(credential)) + credential + words(0, 0)
    call += string("") + words(0, 3, PUTROOTFH, LOOKUP) + string("share") + words(REMOVE) + string("missing")
    with connect(node, source, ports) as connection, connection.makefile("rb") as stream:
        connection.sendall(words(1 << 31 | len(call)) + call)
        reply = stream.read(int.from_bytes(stream.read(4), "big") & ~(1 << 31))
    return TOO_WEAK if reply == words(1, 1, 1, 1, 5) else int.from_bytes(reply[24:28], "big")


def serve(deploy, **settings):
    deployment = deploy()
    deployment.nodes[0].config["nfs"] = {"port": PORT, "squash": "none", **settings}
    deployment.start().cli("nfs", "create", "share")
    return deployment, deployment.nodes[0]


def export_findings(result):
    return [finding for finding in json.loads(result.stdout)["findings"] if finding["what"].startswith("NFS export")]


@pytest.mark.parametrize(
    ("settings", "expected"), [({}, NOENT), ({"default_access": "read-only"}, ROFS), ({"default_access": "none"}, TOO_WEAK)]
)
def test_default_access_applies_to_addresses_in_no_rule(deploy, settings, expected):
    deployment, node = serve(deploy, rules=[{"network": "127.1.0.0/16", "access": "read-write"}], **settings)
    wait_for(lambda: remove_missing_file(node, "127.1.0.1") == NOENT)
    wait_for(lambda: remove_missing_file(node, "127.2.0.1") == expected)
    assert export_findings(deployment.cli("doctor", "--json", check=False)) == []


def test_privileged_ports_refuses_other_source_ports(deploy):
    _, node = serve(deploy, privileged_ports=True)
    assert remove_missing_file(node, node.host, range(1024, 1100)) == TOO_WEAK
    wait_for(lambda: "nfs.privileged_ports requires a source port below 1024" in node.log)
    wait_for(lambda: remove_missing_file(node, node.host, range(1023, 600, -1)) == NOENT)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"default_access": "deny"}, "nfs.default_access: must be read-write, read-only or none"),
        ({"privileged_ports": "sometimes"}, "nfs.privileged_ports: must be true or false"),
        ({"privileged_port": True}, "unknown setting"),
    ],
)
def test_an_invalid_setting_stops_the_node(deploy, settings, message):
    [node] = deploy().nodes
    node.config["nfs"] = {"port": PORT, **settings}
    node.start()
    assert node.process.wait(60) == 2 and message in node.log


def start_isolated(deployment):
    """Runs the node in a network namespace that has only loopback. Returns a function that runs a command there."""
    [node], binary = deployment.nodes, os.environ["ATOLL_BINARY"]
    if not shutil.which("ip") or subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode != 0:
        pytest.skip("needs ip, and permission to create a network namespace")
    config = node.directory / "node.yaml"
    config.write_text(json.dumps(node.config))
    with (node.directory / "log").open("w") as log:
        command = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", binary, "node", "--config", config]
        node.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    wait_for(lambda: "http=" in node.log)
    variables = {**os.environ, "ATOLL_ENDPOINT": node.address, "ATOLL_TOKEN": deployment.token}
    enter = ["nsenter", "--net", "--target", str(node.process.pid), binary]
    return lambda *arguments: subprocess.run([*enter, *arguments], env=variables, capture_output=True, text=True, timeout=180)


@pytest.mark.parametrize(
    ("settings", "is_open"),
    [
        ({"rules": [{"network": "10.1.0.0/16", "access": "read-write"}]}, True),
        ({"default_access": "none", "rules": [{"network": "0.0.0.0/0", "access": "read-only"}]}, True),
        ({"default_access": "none", "rules": [{"network": "10.1.0.0/16", "access": "read-write"}]}, False),
        ({"rules": [{"network": "0.0.0.0/0", "access": "none"}]}, False),
        ({"tls": "required", "require_certificate": True}, False),
    ],
)
@pytest.mark.long
def test_doctor_warns_about_an_open_export(deploy, settings, is_open):
    deployment = deploy()
    deployment.nodes[0].config["nfs"] = {"host": "0.0.0.0", "port": PORT, **settings}
    run = start_isolated(deployment)

    def doctor():
        result = run("doctor", "--json")
        return result.returncode, [(finding["grade"], finding["what"]) for finding in export_findings(result)]

    wait_for(lambda: doctor() == (0, [("doubtful", "NFS export of node-1")] if is_open else []))
