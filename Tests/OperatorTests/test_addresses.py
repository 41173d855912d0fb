"""No single address: lists of endpoints, and nodes that return at a new address."""

import contextlib
import http.server
import os
import subprocess
import threading
import time

import httpx
import pytest

import atoll as sdk
from clusters import PLAIN_HTTP, wait_for
from deployments import HTTP_PORT, PEER_PORT, atoll

#: One probe's timeout, and the start of the program on a busy machine. A request to a hung node takes 35 s.
PROMPT_S = 10


@contextlib.contextmanager
def stub(is_ready):
    """A node without tokens that drops the connection of every change. Yields its address and the paths requested."""
    paths = []

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self):
            paths.append(self.path)
            body = b'{"tokens": []}'
            self.send_response(503 if self.path == "/readyz" and not is_ready else 200)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_POST(self):
            paths.append(f"POST {self.path}")
            self.close_connection = True

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_port}", paths
        finally:
            server.shutdown()


def through(*addresses):
    return {"variables": {"ATOLL_ENDPOINT": ",".join(addresses)}}


def is_ready(node):
    return node.is_ready() and httpx.get(f"http://{node.address}/readyz", timeout=10, **PLAIN_HTTP).is_success


def start(deployment):
    deployment.start()
    wait_for(lambda: all(map(is_ready, deployment.nodes)))
    return deployment


def test_a_command_uses_the_first_endpoint_that_is_ready(deploy, dead):
    deployment = start(deploy())
    node = deployment.nodes[0]
    with stub(is_ready=False) as (unready, paths):
        began = time.monotonic()
        deployment.cli("volume", "create", "data", **through(*dead, unready, node.address))
        assert time.monotonic() - began < PROMPT_S
        assert paths == ["/healthz", "/readyz"]
    with stub(is_ready=True) as (first, paths):
        assert deployment.cli("token", "create", "ops", "--admin", check=False, **through(first, node.address)).returncode != 0
        assert paths.count("POST /v1/tokens") == 1
    with stub(is_ready=True) as (only, paths):
        deployment.cli("token", "create", "ops", "--admin", check=False, **through(only))
        assert "POST /v1/tokens" in paths and "/healthz" not in paths
    assert deployment.json("token", "list")["tokens"] == []


def test_the_error_names_every_endpoint(dead):
    result = atoll("volume", "list", "--endpoint", ",".join(dead), check=False)
    assert result.returncode == 1
    assert f"nothing listens at {dead[0]}" in result.stderr and f"{dead[1]} did not answer" in result.stderr


@pytest.mark.parametrize(("text", "cause"), [("https://{0},{1}", "mixes HTTPS and plain HTTP"), ("{0},", '"" is not a valid host:port')])
def test_an_invalid_list_is_refused(dead, text, cause):
    result = atoll("volume", "list", "--endpoint", text.format(*dead), check=False)
    assert result.returncode == 2 and cause in result.stderr


def test_a_list_selects_by_region_and_reaches_a_node_without_a_quorum(deploy):
    deployment = start(deploy(3))
    everyone = through(*(node.address for node in deployment.nodes))
    deployment.cli("volume", "list", "--region", "region-3", **everyone)
    assert deployment.json("status", **everyone)["seen_by"] == "node-1"
    for node in deployment.nodes[:2]:
        node.kill()
    assert deployment.json("status", check=False, **everyone)["seen_by"] == "node-3"


def test_the_mount_helper_takes_a_list(tmp_path, dead):
    helper, point, token = tmp_path / "mount.fuse.atoll", tmp_path / "mnt", tmp_path / "token"
    helper.symlink_to(os.environ["ATOLL_BINARY"])
    point.mkdir()
    token.write_text("token\n")
    options = f"retry=0,endpoint={','.join(dead)},token-file={token}"
    variables = {**os.environ, "ATOLL_MOUNT_RECORDS": str(tmp_path / "records")}
    result = subprocess.run([helper, "volume/data", point, "-o", options], env=variables, capture_output=True, text=True, timeout=60)
    assert result.returncode == 32 and all(address in result.stderr for address in dead), result.stderr


def move(node):
    node.host = f"{node.host.rpartition('.')[0]}.{100 + node.id}"
    node.address = f"{node.host}:{HTTP_PORT}"
    node.config["listen"]["host"] = node.config["advertise_host"] = node.host


@pytest.mark.parametrize("is_killed", [False, True])
def test_a_founder_returns_at_a_new_address(deploy, is_killed):
    """A killed node is back before its peers have noticed its absence."""
    deployment = start(deploy(3))
    first, second, moved = deployment.nodes
    if not is_killed:
        moved.process.terminate()
        moved.process.wait(60)
    moved.kill()
    move(moved)
    moved.start()
    wait_for(lambda: is_ready(moved), 30)

    def peer_address():
        return deployment.get(second, "/v1/nodes").json()["nodes"][2]["endpoints"]["peer"]

    wait_for(lambda: peer_address() == f"{moved.host}:{PEER_PORT}", 30)
    # The restarted node's configuration has no address that still answers.
    first.kill()
    second.kill()
    second.start()
    wait_for(lambda: is_ready(second), 30)
    deployment.cli("environment", "create", "after", **through(first.address, second.address, moved.address))
    assert not any("claimed twice" in node.log for node in deployment.nodes)


@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK), reason="needs FUSE")
@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.long
def test_a_mount_follows_the_only_node_of_its_region_to_a_new_address(deploy, tmp_path, monkeypatch, kind):
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "journals"))
    deployment, point = start(deploy(3)), tmp_path / "mnt"
    moved = deployment.nodes[2]
    point.mkdir()
    deployment.cli(kind, "create", "data", node=moved)
    deployment.cli("mount", f"{kind}/data", point, "--on-unreachable", "fail", "--timeout", 60, node=moved)
    try:
        (point / "before").write_text("1")
        moved.kill()
        move(moved)
        moved.start()
        (point / "after").write_text("2")
    finally:
        deployment.cli("unmount", point)
    assert [deployment.cli(kind, "get", "data", name, "-", node=moved).stdout for name in ("/before", "/after")] == ["1", "2"]


def test_the_sdk_follows_the_only_node_of_a_volume_to_a_new_address(deploy):
    deployment = start(deploy(3))
    moved = deployment.nodes[2]
    deployment.cli("volume", "create", "data", "--replicate-to", moved.region, node=moved)
    volume = sdk.Volume.from_name("data", client=sdk.Client(moved.address, deployment.token))
    assert volume.listdir("/") == []
    moved.kill()
    move(moved)
    moved.start()
    assert volume.listdir("/") == []


@pytest.mark.long
def test_doctor_warns_about_a_network_file_system_with_two_voters(deploy):
    deployment = start(deploy())
    region = deployment.nodes[0].region

    def warnings():
        findings = deployment.json("doctor", check=False)["findings"]
        return [(each["grade"], each["text"]) for each in findings if each["what"] == f"region {region}"]

    deployment.join(region)
    deployment.cli("volume", "create", "data")
    assert warnings() == []
    deployment.cli("nfs", "create", "home")
    [(grade, text)] = wait_for(warnings)
    assert grade == "doubtful" and "'home'" in text and f"add a third node to {region}" in text
    deployment.join(region)
    wait_for(lambda: not warnings())
