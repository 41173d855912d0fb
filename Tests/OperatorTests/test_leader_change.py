"""Uploads to a network file system whose leader stops meanwhile."""

import contextlib
import random
import socket
import socketserver
import threading

import pytest

import atoll
from clusters import wait_for
from regional import MIB, Regions
from runbooks import replica

CONTENT = random.Random(7).randbytes(48 * MIB)
#: More than the sockets and the write window hold, so the first leader has received some of it.
FIRST_PART = 40 * MIB


class Share(Regions):
    def __enter__(self):
        super().__enter__()
        self.id = self.json("nfs", "create", "share")["id"]
        self.cli("nfs", "put", "share", "-", "/first", input="first")
        leader = wait_for(lambda: (replica(self, self.nodes[0], self.id) or {}).get("leader"))
        self.leader = next(node for node in self.nodes if node.id == leader)
        self.gateway = next(node for node in self.nodes if node.id != leader)
        return self

    def stop_leader(self):
        if self.leader.is_running:
            self.leader.process.terminate()
            self.leader.process.wait()

    def stored(self):
        return self.api(self.gateway)("GET", f"/filesystems/{self.id}/files/large").content


@pytest.fixture
def share(tmp_path):
    with Share(tmp_path, ["region-1"] * 3) as share:
        yield share


@contextlib.contextmanager
def relay(share):
    """A TCP relay to the gateway. It stops the leader once FIRST_PART bytes have passed."""
    host, port = share.gateway.address.split(":")

    def copy(source, target):
        passed = 0
        with contextlib.suppress(OSError):
            while block := source.recv(MIB):
                target.sendall(block)
                passed += len(block)
                if passed >= FIRST_PART:
                    share.stop_leader()
            target.shutdown(socket.SHUT_WR)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection((host, int(port))) as upstream:
                threading.Thread(target=copy, args=(self.request, upstream), daemon=True).start()
                copy(upstream, self.request)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


def test_the_api_asks_for_the_file_again(share):
    def body():
        yield CONTENT[:FIRST_PART]
        share.stop_leader()
        yield CONTENT[FIRST_PART:]

    api, url = share.api(share.gateway), f"/filesystems/{share.id}/files/large"
    assert api("PUT", url, content=body(), expect=503).json()["error"]["code"] == "unavailable"
    api("GET", url, expect=404)


def test_the_command_sends_the_file_again(share, tmp_path):
    (tmp_path / "large").write_bytes(CONTENT)
    with relay(share) as address:
        report = share.json("nfs", "put", "share", tmp_path / "large", "/large", variables={"ATOLL_ENDPOINT": address})
    assert not share.leader.is_running
    assert report["bytes"] == len(CONTENT)
    assert share.stored() == CONTENT


def test_the_sdk_sends_the_file_again(share, tmp_path):
    (tmp_path / "large").write_bytes(CONTENT)
    with relay(share) as address, (tmp_path / "large").open("rb") as file:
        client = atoll.Client(endpoint=address, token=share.token)
        atoll.NetworkFileSystem.from_name("share", client=client).write_file("/large", file)
    assert not share.leader.is_running
    assert share.stored() == CONTENT
