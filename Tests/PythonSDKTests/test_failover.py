"""The SDK when nodes die or hang, and when responses are lost."""

import asyncio
import io
import os
import pickle
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from atoll._api.nodes import Node, Nodes
from atoll._api.transport import Request, Transport
from atoll.exception import AuthError, ExecutionError, InvalidError, ServiceError
from atoll.fsspec import AtollFileSystem
from clusters import running_cluster, wait_for
from http_api import Proxy, apis

MIB = 1 << 20
FIRST = "us-east-1-1"


@pytest.fixture(scope="module")
def faulty_cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("failover") / "cluster", regions=["us-east-1"], nodes_per_region=3) as cluster:
        yield cluster


@pytest.fixture
def faulty(faulty_cluster):
    """A cluster whose nodes all run and know that. Clients use FIRST until it fails."""
    faulty_cluster.cli("up", "--detach")
    with apis(faulty_cluster) as nodes:
        wait_for(lambda: all(node["status"] == "alive" for api in nodes.values() for node in api("GET", "/members").json()["members"]))
    return faulty_cluster


@pytest.fixture
def proxy(cluster):
    with Proxy([node["endpoints"]["http"] for node in cluster.nodes]) as proxy:
        proxy.client = atoll.Client(proxy.address, cluster.token)
        yield proxy


@pytest.fixture
def closed_port():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


class Tripwire(io.BytesIO):
    """Calls `action` once, when half of the content has been read."""

    def __init__(self, content, action):
        super().__init__(content)
        self.half, self.action, self.bytes_read = len(content) // 2, action, 0

    def read(self, size=-1):
        if self.action and self.tell() >= self.half:
            self.action, action = None, self.action
            action()
        block = super().read(size)
        self.bytes_read += len(block)
        return block


def new(kind, name, client):
    return kind.from_name(name, create_if_missing=True, client=client).hydrate()


def put(volume, path, content, **options):
    with volume.batch_upload(**options) as batch:
        batch.put_file(io.BytesIO(content), path)
    return batch.receipt


def read(handle, path):
    return b"".join(handle.read_file(path))


@pytest.mark.long
def test_a_download_resumes(faulty, name):
    """The file is larger than the connection's buffers."""
    data = os.urandom(24 * MIB)
    volume = new(atoll.Volume, name, faulty.client())
    put(volume, "/f", data)
    blocks = iter(volume.read_file("/f"))
    first = next(blocks)
    faulty.cli("fault", "kill", FIRST)
    assert first + b"".join(blocks) == data


def test_an_upload_starts_over(faulty, name):
    share = new(atoll.NetworkFileSystem, name, faulty.client())
    source = Tripwire(os.urandom(4 * MIB), lambda: faulty.cli("fault", "kill", FIRST))
    assert share.write_file("/f", source) == 4 * MIB < source.bytes_read
    assert read(share, "/f") == source.getvalue()
    assert [entry.path for entry in share.listdir("/")] == ["f"]


def test_an_upload_of_a_directory_continues(faulty, name, tmp_path):
    share, kills = new(atoll.NetworkFileSystem, name, faulty.client()), [FIRST]
    for path in "ab":
        (tmp_path / path).write_bytes(b"x")
    share.add_local_dir(tmp_path, "/", progress_cb=lambda **event: kills and faulty.cli("fault", "kill", kills.pop()))
    assert (kills, read(share, "/a"), read(share, "/b")) == ([], b"x", b"x")


def test_a_batch_starts_over_and_is_one_version(faulty, name):
    volume = new(atoll.Volume, name, faulty.client())
    before = len(volume.history())
    source = Tripwire(os.urandom(4 * MIB), lambda: faulty.cli("fault", "kill", FIRST))
    with volume.batch_upload() as batch:
        batch.put_file(io.BytesIO(b"small"), "/small")
        batch.put_file(source, "/large")
    assert source.bytes_read > 4 * MIB
    assert (read(volume, "/small"), read(volume, "/large")) == (b"small", source.getvalue())
    assert len(volume.history()) == before + 1


@pytest.mark.parametrize("fault", ["kill", pytest.param("pause", marks=pytest.mark.long)])
@pytest.mark.long
def test_a_watch_continues_on_another_node(faulty, name, fault):
    writer = new(atoll.Volume, name, faulty.client())
    watch = new(atoll.Volume, name, faulty.client()).watch()
    assert next(watch).version == 0
    with ThreadPoolExecutor() as pool:
        seen = pool.submit(lambda: [next(watch).version for _ in range(3)])
        try:
            put(writer, "/a", b"")
            wait_for(lambda: watch.cursor == 1)
            faulty.cli("fault", fault, FIRST)
            put(writer, "/b", b"")
            put(writer, "/c", b"")
            assert seen.result(60) == [1, 2, 3]
        finally:
            watch.close()
            faulty.cli("fault", "resume", FIRST, check=False)


def test_tag_changes_whose_responses_are_lost(proxy, cluster, name):
    other = new(atoll.Volume, name, cluster.client())
    put(other, "/f", b"")
    other.tag("prod", 0)

    def losing(marker, then=lambda: None):
        proxy.lose_response(marker, then)
        return new(atoll.Volume, name, atoll.Client(proxy.address, cluster.token))

    assert losing("if_version").tag("prod", 1, if_version=0) == 1
    put(other, "/g", b"")
    assert losing("if_version", lambda: other.tag("prod", 2)).tag("prod", 0, if_version=1) == 0
    losing("DELETE").delete_tag("prod")
    assert (other.tags(), proxy.lost) == ({}, 3)


@pytest.mark.long
def test_a_paused_node_is_passed_over(faulty, name):
    volume = new(atoll.Volume, name, faulty.client())
    put(volume, "/f", b"x")
    faulty.cli("fault", "pause", FIRST)
    try:
        assert [entry.path for entry in volume.listdir("/")] == ["f"]
        put(volume, "/g", b"y")
    finally:
        faulty.cli("fault", "resume", FIRST)


def test_a_client_and_its_copies_outlive_the_endpoint(faulty, name, monkeypatch):
    monkeypatch.setenv("ATOLL_ENDPOINT", faulty.nodes[0]["endpoints"]["http"])
    monkeypatch.setenv("ATOLL_TOKEN", faulty.token)
    client = atoll.Client()
    volume = new(atoll.Volume, name, client)
    put(volume, "/f", b"x")
    faulty.cli("fault", "kill", FIRST)
    assert read(pickle.loads(pickle.dumps(volume)), "/f") == b"x"
    assert read(atoll.Volume.from_name(name, environment_name="main", client=client), "/f") == b"x"
    assert read(volume, "/f") == b"x"


@pytest.mark.long
def test_a_stopped_cluster_is_reported_and_used_again_after_its_restart(faulty, name):
    client = faulty.client(retry_for=0.2)
    assert client.regions == ["us-east-1"]
    faulty.cli("down")
    with pytest.raises(ServiceError, match=r"cannot list file systems: no connection to 127\.0\.0\.1:\d+ .*atoll status"):
        atoll.Volume.objects.list(client=client)
    faulty.cli("up", "--detach")
    assert client.regions == ["us-east-1"]


def test_bad_settings_are_named(cluster, closed_port):
    address = cluster.nodes[0]["endpoints"]["http"]
    with pytest.raises(AuthError, match=f"{address} does not accept the token"):
        atoll.Volume.objects.list(client=atoll.Client(address, "wrong"))
    with pytest.raises(ServiceError, match=f"no connection to {closed_port}"):
        atoll.Volume.objects.list(client=atoll.Client(closed_port, "token", retry_for=0))
    with pytest.raises(InvalidError, match="unknown region 'mars'; the cluster has us-east-1"):
        atoll.Volume.objects.list(client=cluster.client(region="mars"))
    with pytest.raises(InvalidError, match="retry_for"):
        cluster.client(retry_for=float("nan"))


def test_another_service_at_the_endpoint_is_reported(proxy, monkeypatch):
    request = proxy.upstream.request
    monkeypatch.setattr(proxy.upstream, "request", lambda verb, url, **rest: request(verb, url.replace("members", "regions"), **rest))
    with pytest.raises(ExecutionError, match="is not Atoll's HTTP API"):
        atoll.Volume.objects.list(client=proxy.client)


def test_a_commit_whose_response_is_lost_makes_one_version(proxy, cluster, name):
    volume, direct = new(atoll.Volume, name, proxy.client), new(atoll.Volume, name, cluster.client())
    before = put(volume, "/first", b"").version
    proxy.lose_response('"commit"', then=lambda: put(direct, "/f", b"later", force=True))
    assert put(volume, "/f", b"mine").version == before + 1
    assert (proxy.lost, volume.history()[0].version, read(volume, "/f")) == (1, before + 2, b"later")


@pytest.mark.parametrize("kind", [atoll.Volume, atoll.NetworkFileSystem])
@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_remove_whose_response_is_lost_spares_a_new_file(proxy, cluster, name, kind, is_replaced):
    handle, direct = new(kind, name, proxy.client), new(kind, name, cluster.client())

    def write():
        return put(direct, "/f", b"x") if kind is atoll.Volume else direct.write_file("/f", io.BytesIO(b"x"))

    write()
    proxy.lose_response('"commit"' if kind is atoll.Volume else '"remove"', then=lambda: is_replaced and write())
    handle.remove_file("/f")
    assert (proxy.lost, len(direct.listdir("/"))) == (1, is_replaced)


@pytest.mark.parametrize("method", ["POST", "DELETE"])
def test_a_creation_or_deletion_whose_response_is_lost_succeeds(proxy, name, method):
    proxy.lose_response(f"{method} /v1/filesystems")
    atoll.Volume.objects.create(name, client=proxy.client)
    atoll.Volume.objects.delete(name, client=proxy.client)
    assert proxy.lost == 1


@pytest.mark.parametrize("kind", [atoll.Volume, atoll.NetworkFileSystem])
def test_an_append_whose_response_is_lost_is_not_repeated(proxy, cluster, name, kind):
    handle = new(kind, name, proxy.client)
    file = AtollFileSystem(proxy.address, cluster.token).open(f"{name}/log", "ab")
    file.write(b"once")
    if kind is atoll.Volume:
        proxy.lose_response('"commit"')
        file.close()
    else:
        proxy.lose_response('"close"')
        with pytest.raises(OSError, match="outcome is unknown"):
            file.close()
    assert (proxy.lost, read(handle, "/log")) == (1, b"once")


def test_a_response_for_another_range_or_file_is_refused(proxy, cluster, name, monkeypatch):
    new(atoll.Volume, name, proxy.client)
    fs, request, changes = AtollFileSystem(proxy.address, cluster.token), proxy.upstream.request, {}
    fs.pipe(f"{name}/f", bytes(100_000))
    file = fs.open(f"{name}/f", cache_type="none")
    monkeypatch.setattr(proxy.upstream, "request", lambda *line, headers, **rest: request(*line, headers=dict(headers) | changes, **rest))
    for wrong in ("bytes=20-29", "bytes=10-14", "bytes=10-29", "ignored"):
        changes = {"range": wrong}
        with pytest.raises(OSError, match="does not match the request for bytes 10-19"):
            fs.cat_file(f"{name}/f", 10, 20)
    fs.pipe(f"{name}/f", b"x" * 100_000)
    changes = {"if-match": "*"}
    with pytest.raises(OSError, match="changed while it was being read"):
        file.read()


def test_a_load_balancer_gets_every_request(proxy, name):
    volume = new(atoll.Volume, name, proxy.client)
    with volume.batch_upload() as batch:
        for number in range(6):
            batch.put_file(io.BytesIO(b"%d" % number), f"/d/{number}")
            # Too large for a batch, so it has a request of its own.
            batch.put_file(io.BytesIO(b"%d" % number * 70_000), f"/d/large-{number}")
    volume.copy_files(["/d/1"], "/copy")
    volume.remove_file("/d", recursive=True)
    assert ([entry.path for entry in volume.listdir("/")], read(volume, "/copy")) == (["copy"], b"1")
    uploads = [backend for backend, line in proxy.requests if line.startswith("PUT")]
    assert (len(uploads), len(set(uploads))) == (6, 3)


def test_a_load_balancer_is_retried_before_every_hidden_node_has_been(closed_port):
    """A connection to a hidden node takes seconds to time out, so trying them all would use up the time for retries."""
    hidden = [Node(f"hidden-{number}:1", "us-east-1") for number in range(10)]
    transport = Transport(Nodes([Node("balancer:1", None), *hidden], None), "token", 30)
    transport.nodes.learned_at = float("inf")
    tried = []

    def attempt(node):
        tried.append(node)
        if node != "balancer:1":
            transport.send(closed_port, Request("GET", "/members", "connect"))
        if len(tried) == 1:
            raise ServiceError("the connection broke")

    transport.retrying(attempt)
    assert tried == ["balancer:1", "hidden-0:1", "balancer:1"]


def test_a_cancelled_batch_closes_its_session(proxy, name):
    volume = new(atoll.Volume, name, proxy.client)
    reading, cancelled = threading.Event(), threading.Event()

    def progress(**event):
        reading.set()
        cancelled.wait(60)

    async def upload():
        async with volume.batch_upload(progress_cb=progress) as batch:
            batch.put_file(io.BytesIO(b"x"), "/f")

    async def cancel():
        task = asyncio.create_task(upload())
        await asyncio.to_thread(reading.wait, 60)
        task.cancel()
        await asyncio.wait([task])
        cancelled.set()

    asyncio.run(cancel())
    wait_for(lambda: any(line.startswith("DELETE /v1/sessions/") for _, line in proxy.requests))
    assert volume.listdir("/") == []
