"""A put whose client gives up during a partition is not committed when the partition ends."""

import contextlib
import select
import signal
import socket
import socketserver
import subprocess
import threading
import time
import uuid

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from clusters import wait_for
from mounts import LOCAL, LOCAL_NODE, Faults, Filesystem
from recoveries import conflicts

CLIENTS = ["command", "http", "s3"]


def connect(address):
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=60)


class Tap(socketserver.ThreadingTCPServer):
    """Relays connections to a node, including their end, and records what the clients send."""

    daemon_threads = True

    def __init__(self, backend):
        super().__init__(("127.0.0.1", 0), None)
        self.backend, self.address, self.sent = backend, f"127.0.0.1:{self.server_address[1]}", b""
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, client, _):
        with connect(self.backend) as node, contextlib.suppress(ConnectionError):
            while True:
                source = select.select([client, node], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                (node if source is client else client).sendall(data)
                if source is client:
                    self.sent += data

    def close(self):
        self.shutdown()
        self.server_close()


@pytest.fixture(scope="module")
def send_put(cluster, nodes):
    """A function that sends a whole PUT of `/file` to the node in `LOCAL`, by "http" or "s3", and returns the open connection."""
    [node] = [node for node in cluster.nodes if node["name"] == LOCAL_NODE]
    key = cluster.json("token", "create", uuid.uuid4().hex, "--s3", "--write")
    signer = SigV4Auth(Credentials(key["access_key_id"], key["secret_access_key"]), "s3", "us-east-1")

    def send(protocol, volume, content):
        address = node["endpoints"][protocol].removeprefix("http://")
        if protocol == "http":
            target, headers = f"/v1{volume.url}/files/file?force=true", {"authorization": f"Bearer {cluster.token}"}
        else:
            target = f"/{volume.name}/file"
            request = AWSRequest("PUT", f"http://{address}{target}", {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"})
            signer.add_auth(request)
            headers = dict(request.headers)
        headers |= {"host": address, "content-length": len(content)}
        connection = connect(address)
        lines = [f"PUT {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        connection.sendall("\r\n".join(lines).encode() + content)
        return connection

    return send


def succeeds(connection):
    with connection, contextlib.suppress(ConnectionError):
        return connection.recv(100).startswith(b"HTTP/1.1 20")


@pytest.fixture(scope="module")
def cancelled(cluster, nodes, send_put, tmp_path_factory):
    """The volume of each client after one shared partition, and the message of the interrupted command."""
    directory, faults = tmp_path_factory.mktemp("cancelled"), Faults(cluster)
    volumes = {name: Filesystem(cluster, nodes, "volume", f"test-{uuid.uuid4().hex[:12]}", directory, []) for name in CLIENTS}
    (directory / "file").write_bytes(b"cancelled")
    for name, volume in volumes.items():
        volume.put({"file": b"first"})
        if name != "command":
            wait_for(lambda name=name, volume=volume: succeeds(send_put(name, volume, b"second")))

    with contextlib.ExitStack() as stack:
        stack.callback(faults.clear)
        tap = stack.enter_context(contextlib.closing(Tap(nodes[LOCAL_NODE].address)))
        faults.isolate(LOCAL)
        arguments = ["volume", "put", volumes["command"].name, directory / "file", "/file", "--force", "--endpoint", tap.address]
        variables = cluster.variables | {"ATOLL_TOKEN": cluster.token}
        put = stack.enter_context(subprocess.Popen([cluster.program, *arguments], env=variables, stderr=subprocess.PIPE, text=True))
        stack.callback(put.kill)
        wait_for(lambda: b'"commit"' in tap.sent or put.poll() is not None)
        with send_put("http", volumes["http"], b"cancelled"), send_put("s3", volumes["s3"], b"cancelled"):
            time.sleep(1)
        put.send_signal(signal.SIGINT)
        _, message = put.communicate(timeout=60)
        for volume in volumes.values():
            volume.api("PUT", f"{volume.url}/files/file", content=b"newer", force="true")
        # The node cancels about 1 s after a disconnect, and nothing reports that.
        time.sleep(4)

    wait_for(lambda: all(one["status"] == "alive" for api in nodes.values() for one in api("GET", "/members").json()["members"]))
    # A pending commit would be retried by the time that a new one from its node has succeeded, or soon after.
    for volume in volumes.values():
        wait_for(lambda volume=volume: nodes[LOCAL_NODE].http.put(f"{volume.url}/files/later?force=true", content=b"later").is_success)
    time.sleep(2)
    return volumes, message


@pytest.mark.long
def test_an_interrupted_command_reports_an_unknown_outcome(cancelled):
    _, message = cancelled
    assert "outcome unknown" in message and "nothing was committed" not in message


@pytest.mark.long
@pytest.mark.parametrize("client", CLIENTS)
def test_a_cancelled_put_does_not_replace_a_newer_file(cancelled, client):
    volume = cancelled[0][client]
    assert volume.published() == {"file": b"newer", "later": b"later"}
    assert conflicts(volume) == []


@pytest.mark.parametrize("protocol", ["http", "s3"])
def test_a_client_that_half_closes_gets_its_response(volume, send_put, protocol):
    def put():
        connection = send_put(protocol, volume, b"content")
        connection.shutdown(socket.SHUT_WR)
        return succeeds(connection)

    # On a loaded machine, an attempt can take long enough to be cancelled.
    wait_for(put)
    assert volume.published() == {"file": b"content"}
