"""A node without a replica of a volume serves it by forwarding. Of four nodes in a region, three have a replica."""

import contextlib
import http.client
import os
import socket
import subprocess
from dataclasses import dataclass

import pytest

from clusters import running_cluster, wait_for
from http_api import API, apis
from tiers import count

MIB = 1 << 20


@dataclass
class Route:
    url: str
    outsider: API
    replicas: dict[int, API]

    @property
    def replica(self):
        return next(iter(self.replicas.values()))


@pytest.fixture(scope="module")
def four(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("forwarding") / "cluster", regions=["us-east-1"], nodes_per_region=4) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def nodes(four):
    with apis(four) as nodes:
        yield nodes


@pytest.fixture
def route(nodes, name):
    record = nodes[1]("POST", "/filesystems", json={"kind": "volume", "name": name}).json()
    holders = record["voters"] + record["learners"]
    [outsider] = [api for number, api in nodes.items() if number not in holders]
    return Route(f"/filesystems/{record['id']}", outsider, {number: nodes[number] for number in holders})


def response_to(connection):
    with contextlib.closing(http.client.HTTPResponse(connection)) as response:
        response.begin()
        return response.status, response.read()


def test_responses_equal_those_of_a_replica(route):
    file = f"{route.url}/files/dir/a%20b%25%3F%23%FF"
    route.outsider("PUT", file, content=b"0123456789")
    etag = route.replica("HEAD", file).headers["etag"]
    for method, url, headers, status in [
        ("GET", file, {}, 200),
        ("HEAD", file, {}, 200),
        ("GET", file, {"range": "bytes=2-4"}, 206),
        ("GET", file, {"range": "bytes=20-"}, 416),
        ("GET", file, {"if-none-match": etag}, 304),
        ("GET", file, {"if-match": '"other"'}, 412),
        ("HEAD", f"{file}x", {}, 404),
        ("GET", f"{route.url}/usage", {}, 200),
    ]:
        direct, forwarded = (api(method, url, headers=headers, expect=status) for api in (route.replica, route.outsider))
        assert forwarded.content == direct.content
        for header in ("etag", "content-length", "content-range", "content-type", "transfer-encoding", "atoll-permissions"):
            assert forwarded.headers.get(header) == direct.headers.get(header), (method, status, header)
    assert route.outsider.paths(f"{route.url}/tree/", limit=1) == route.replica.paths(f"{route.url}/tree/")
    route.outsider("DELETE", file)
    route.replica("GET", file, expect=404)


def test_a_path_with_unescaped_characters_names_the_same_file(route):
    """curl sends such characters as they are typed."""
    with route.outsider.raw("PUT", f"{route.url}/files/a%20b|[c]", "content-length: 0") as connection:
        assert response_to(connection)[0] == 200
    assert route.replica.paths(f"{route.url}/tree/") == ["/a b|[c]"]


@pytest.mark.parametrize("is_chunked", [False, True])
def test_large_upload_and_its_repetition(route, is_chunked):
    data = os.urandom(count(quick=5, long=9) * MIB + 1)
    for is_replay in (False, True):
        content = iter([data[:5], data[5:]]) if is_chunked else data
        response = route.outsider("PUT", f"{route.url}/files/big", content=content, key="big")
        assert ("atoll-replayed" in response.headers, response.json()["bytes"]) == (is_replay, len(data))
    assert route.outsider("GET", f"{route.url}/files/big").content == data


def test_an_upload_that_is_refused_while_it_is_sent(route):
    file = f"{route.url}/files/f"
    route.replica("PUT", file, content=b"old")
    for _ in range(count(quick=2, long=5)):
        route.outsider("PUT", file, content=bytes(16 * MIB), expect=409)
    assert route.outsider("GET", file).content == b"old"


@pytest.mark.parametrize("framing", [f"content-length: {8 * MIB}", "transfer-encoding: chunked"])
def test_an_aborted_upload_stores_nothing(route, framing):
    with route.outsider.raw("PUT", f"{route.url}/files/torn", framing) as connection:
        connection.sendall(b"200000\r\n" + bytes(2 * MIB) + b"\r\n")
        connection.shutdown(socket.SHUT_WR)
        with contextlib.suppress(ConnectionError):
            assert response_to(connection)[0] >= 400
    route.outsider("PUT", f"{route.url}/files/whole", content=b"x")
    for api in route.replicas.values():
        assert api.paths(f"{route.url}/tree/") == ["/whole"]


def test_an_abandoned_download_leaves_the_node_working(route):
    file = f"{route.url}/files/big"
    route.replica("PUT", file, content=bytes(16 * MIB))
    with route.outsider.raw("GET", file) as connection:
        assert connection.recv(12) == b"HTTP/1.1 200"
    assert route.outsider("GET", file, headers={"range": "bytes=0-1"}).content == bytes(2)


def test_sessions(route):
    api = route.outsider
    session = api.open(route.url)
    api("PUT", f"{route.url}/files/f", content=b"staged", session=session)
    assert api("GET", f"{route.url}/files/f", session=session).content == b"staged"
    api("GET", f"{route.url}/files/f", expect=404)
    api.perform(session, "commit")
    assert route.replica("GET", f"{route.url}/files/f").content == b"staged"
    api("DELETE", f"/sessions/{session}", expect=204)
    assert api.perform(session, "commit", expect=404).json()["error"]["code"] == "bad_handle"


def test_the_node_header_reaches_a_session_from_every_node(route, nodes):
    opened = route.outsider("POST", f"{route.url}/sessions", json={}).json()
    assert opened["node"] in route.replicas
    session, headers = opened["session"], {"atoll-node": str(opened["node"])}
    for number, api in nodes.items():
        api("PUT", f"{route.url}/files/{number}", content=b"x", session=session, headers=headers)
        api.perform(session, "stat", path="/1", headers=headers)
    route.outsider.perform(session, "commit", headers={"atoll-node": "first"}, expect=400)
    route.outsider.perform(session, "commit", headers={"atoll-node": "99"}, expect=503)
    route.outsider.perform(session, "commit", headers=headers)
    assert sorted(route.replica.paths(f"{route.url}/tree/")) == ["/1", "/2", "/3", "/4"]


def test_the_callers_token_decides(route, nodes, name):
    def token(url, write):
        scope = {"filesystem": url.rpartition("/")[2], "write": write}
        headers = {"authorization": "Bearer " + nodes[1]("POST", "/tokens", json={"scopes": [scope]}).json()["token"]}
        wait_for(lambda: all(api.http.get("/filesystems", headers=headers).is_success for api in nodes.values()))
        return headers

    writer, reader, stranger = token(route.url, True), token(route.url, False), token(nodes[1].create(f"{name}-2"), True)
    api, file = route.outsider, f"{route.url}/files/f"
    api("PUT", file, content=b"x", headers=writer)
    assert api("GET", file, headers=reader).content == b"x"
    api("PUT", file, content=b"y", force=True, headers=reader, expect=403)
    api("DELETE", file, headers=reader, expect=403)
    api("GET", file, headers=stranger, expect=403)
    api("GET", file, headers={"authorization": "Bearer wrong"}, expect=401)
    session = api("POST", f"{route.url}/sessions", json={}, headers=writer).json()["session"]
    api.perform(session, "stat", path="/f", headers=reader, expect=403)
    api("DELETE", f"/sessions/{session}", headers=reader, expect=403)
    api.perform(session, "stat", path="/f", headers=writer)


def test_command_line_and_mount(four, route, name, tmp_path):
    variables = {**os.environ, "ATOLL_ENDPOINT": route.outsider.address, "ATOLL_TOKEN": four.token}

    def run(*arguments):
        result = subprocess.run([four.program, *map(str, arguments)], env=variables, capture_output=True, timeout=120)
        assert result.returncode == 0, result.stderr
        return result.stdout

    data = os.urandom(3 * MIB)
    (tmp_path / "local").write_bytes(data)
    run("volume", "put", name, tmp_path / "local", "/put")
    assert run("volume", "get", name, "/put", "-") == data
    mount = tmp_path / "mount"
    run("run", "--mount", f"volume/{name}:{mount}", "--", "cp", mount / "put", mount / "copied")
    assert b"copied" in run("volume", "ls", name)
    assert route.replica("GET", f"{route.url}/files/copied").content == data


@pytest.mark.long
def test_loss_of_the_replica_behind_the_node(four, route):
    """Last in this file, because the node stays down."""
    api, file = route.outsider, f"{route.url}/files/f"
    api("PUT", file, content=b"x", wait="all")
    opened = api("POST", f"{route.url}/sessions", json={}).json()
    four.cli("fault", "kill", opened["node"])
    # The session is unavailable until gossip declares its node dead, and then it has ended.
    operations = f"/sessions/{opened['session']}/operations"

    def has_ended():
        code = api.http.post(operations, json={"op": "stat", "path": "/f"}).json()["error"]["code"]
        assert code in ("unavailable", "bad_handle")
        return code == "bad_handle"

    wait_for(has_ended)
    assert api("GET", file).content == b"x"
    api("PUT", file, content=b"y", force=True)
    assert api("GET", file).content == b"y"
