"""A running command that has other endpoints leaves a node whose disk stalls."""

import contextlib
import os
import socket
import subprocess
import threading

import httpx
import pytest

from clusters import PLAIN_HTTP, running_cluster, wait_for

REGION = "us-east-1"
MIB = 1 << 20


class Gate:
    """A proxy for a node. It holds back the first request that contains `marker` until it closes, so a test can stall the node there."""

    def __init__(self, node, marker):
        self.node, self.marker = node, marker
        self.reached, self.opened = threading.Event(), threading.Event()
        self.server = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.server.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        host, port = self.node.rsplit(":", 1)
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.server.accept()
                threading.Thread(target=self.serve, args=(client, (host, int(port))), daemon=True).start()

    def serve(self, client, address):
        with client, socket.create_connection(address) as node:
            replies = threading.Thread(target=self.copy, args=(node, client, None), daemon=True)
            replies.start()
            self.copy(client, node, self.marker)
            replies.join()

    def copy(self, source, target, marker):
        with contextlib.suppress(OSError):
            while data := source.recv(MIB):
                if marker and marker in data and not self.reached.is_set():
                    self.reached.set()
                    self.opened.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.opened.set()
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("stalls") / "cluster", regions=[REGION], nodes_per_region=3) as running:
        yield running


def run_into_stall(cluster, marker, *arguments, stdin=None):
    """Runs a command whose first node stalls at the request that contains `marker`. That request gets no reply."""
    first, *others = (node["endpoints"]["http"] for node in cluster.nodes)
    wait_for(lambda: all(httpx.get(f"http://{node}/readyz", **PLAIN_HTTP).is_success for node in (first, *others)))
    with contextlib.closing(Gate(first, marker)) as gate:
        target = ["--endpoint", ",".join([gate.address, *others]), "--token-file", cluster.directory / "admin-token"]
        with subprocess.Popen([cluster.program, *arguments, *target], stdin=stdin, stderr=subprocess.PIPE, text=True) as command:
            try:
                assert gate.reached.wait(60)
                cluster.cli("fault", "stall", f"{REGION}-1")
                # A node notices a stall only while it has work to write.
                cluster.cli("volume", "create", f"work-{os.urandom(4).hex()}", "--endpoint", others[0], *target[2:])
                _, errors = command.communicate(timeout=90)
            finally:
                command.kill()
                cluster.cli("fault", "heal")
    assert f"{gate.address} is no longer ready" in errors
    return command.returncode, errors


def versions(cluster, volume):
    return cluster.json("volume", "history", volume)["versions"]


def test_a_put_starts_again_on_another_node_and_commits_once(cluster, tmp_path):
    source, copy = tmp_path / "source", tmp_path / "copy"
    source.write_bytes(os.urandom(8 * MIB))
    cluster.cli("volume", "create", "again")
    before = versions(cluster, "again")
    code, errors = run_into_stall(cluster, b"PUT /v1/filesystems/", "volume", "put", "again", source, "/file")
    assert code == 0 and "starting again" in errors, errors
    cluster.cli("volume", "get", "again", "/file", copy)
    assert copy.read_bytes() == source.read_bytes()
    assert len(versions(cluster, "again")) == len(before) + 1


@pytest.mark.long
def test_a_commit_whose_outcome_is_unknown_is_not_repeated(cluster, tmp_path):
    source = tmp_path / "source"
    source.write_bytes(b"content")
    cluster.cli("volume", "create", "once")
    code, errors = run_into_stall(cluster, b'"commit"', "volume", "put", "once", source, "/file")
    assert code == 1 and "outcome unknown" in errors and "starting again" not in errors, errors


@pytest.mark.long
def test_standard_input_is_not_read_twice(cluster, tmp_path):
    source = tmp_path / "source"
    source.write_bytes(os.urandom(8 * MIB))
    cluster.cli("volume", "create", "piped")
    with source.open("rb") as stdin:
        code, errors = run_into_stall(cluster, b"op=write", "volume", "put", "piped", "-", "/file", stdin=stdin)
    assert code == 1 and "nothing was committed" in errors, errors
    assert cluster.cli("volume", "ls", "piped").stdout == ""
