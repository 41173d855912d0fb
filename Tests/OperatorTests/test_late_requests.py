"""A change that reaches its turn after its timeout is not made, on the operations connection and in an HTTP pipeline."""

import contextlib
import json
import socket
import struct
import time

import httpx
import pytest

from clusters import wait_for
from pauses import paused


class Share:
    """A network file system with the file `/a` and a session, on one node."""

    def __init__(self, deployment):
        self.node, self.token = deployment.nodes[0], deployment.token
        self.http = httpx.Client(
            base_url=f"http://{self.node.address}/v1", headers={"authorization": f"Bearer {self.token}"}, trust_env=False, timeout=60
        )
        self.path = "/filesystems/" + deployment.json("nfs", "create", "data")["id"]
        self.volume = "/filesystems/" + deployment.json("volume", "create", "idle")["id"]
        self.http.put(f"{self.path}/files/a", content=b"kept").raise_for_status()
        self.session = int(self.http.post(f"{self.path}/sessions", json={}).json()["session"])

    def exists(self):
        return self.http.get(f"{self.path}/files/a").content == b"kept"

    def connect(self):
        host, port = self.node.address.split(":")
        return socket.create_connection((host, int(port)), timeout=60)

    def head(self, method, path, *headers):
        lines = [f"{method} /v1{path} HTTP/1.1", "Host: node", f"Authorization: Bearer {self.token}", *headers]
        return "\r\n".join([*lines, "", ""]).encode()

    def operations(self):
        connection = self.connect()
        connection.sendall(self.head("GET", "/operations", "Connection: upgrade", "Upgrade: atoll-operations/1"))
        assert b" 101 " in connection.recv(4096)
        return connection

    def perform(self, number, milliseconds, op):
        text = json.dumps({"op": op, "path": "/a"}).encode()
        return frame(struct.pack(">QIQIII", number, 1, self.session, milliseconds, 0, len(text)) + text + bytes(-len(text) % 4))


def frame(header):
    return struct.pack(">IBBHI", 8 + len(header), 1, 2, 0, len(header)) + header


def answer(connection):
    """The next answer's number and header."""
    with connection.makefile("rb", 0) as stream:
        data = stream.read(int.from_bytes(stream.read(4), "big"))
    return int.from_bytes(data[8:16], "big"), data[16:]


@pytest.fixture
def share(deploy):
    share = Share(deploy().start())
    with contextlib.closing(share.http):
        yield share


def test_a_stalled_operation_does_not_begin(share):
    with share.operations() as connection:
        late = share.perform(1, 200, "remove")
        connection.sendall(late[:-1])
        time.sleep(2)
        connection.sendall(late[-1:])
        assert b"timed out" in answer(connection)[1]
    assert share.exists()


@pytest.mark.long
def test_an_operation_that_is_read_with_its_abandon_does_not_begin(share):
    with share.operations() as connection:
        # The frames between them give the removal time to begin.
        others = b"".join(share.perform(number, 30_000, "stat") for number in range(2, 22))
        connection.sendall(share.perform(1, 30_000, "remove") + others + frame(struct.pack(">QI", 1, 2)))
        assert sorted(answer(connection)[0] for _ in range(20)) == list(range(2, 22))
        time.sleep(1)
        assert share.exists()


@pytest.mark.long
def test_an_operation_that_waits_at_a_paused_node_does_not_begin(share):
    with share.operations() as connection:
        with paused(share.node.process.pid):
            connection.sendall(share.perform(1, 1_000, "remove"))
            time.sleep(7)
        assert b"paused" in answer(connection)[1]
        assert share.exists()

        def remove():
            connection.sendall(share.perform(2, 1_000, "remove"))
            answer(connection)
            return not share.exists()

        wait_for(remove)


@pytest.mark.parametrize(("milliseconds", "is_kept"), [pytest.param(200, True), pytest.param(30_000, False, marks=pytest.mark.long)])
def test_the_wait_in_a_pipeline_counts_towards_the_timeout(share, milliseconds, is_kept):
    with share.connect() as connection:
        watch = share.head("GET", f"{share.volume}/watch?tag=none&after=0&wait_ms=1000")
        connection.sendall(watch + share.head("DELETE", f"{share.path}/files/a", f"atoll-timeout-ms: {milliseconds}", "Connection: close"))
        responses = b"".join(iter(lambda: connection.recv(4096), b""))
    assert (b"HTTP/1.1 504" in responses, share.exists()) == (is_kept, is_kept)
