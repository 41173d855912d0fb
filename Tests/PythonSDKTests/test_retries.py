"""A retried change takes effect at most once, or raises an error that says that its outcome is unknown."""

import io
import threading
import time

import httpx
import pytest

import atoll
from atoll._api import tags
from atoll._api.files import Files
from atoll._api.transport import Request
from atoll.fsspec import AtollFileSystem
from http_api import Proxy
from storage import Pipe, contents, put

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]

TIMEOUT_S = 1


@pytest.fixture
def proxy(cluster):
    with Proxy([node["endpoints"]["http"] for node in cluster.nodes]) as proxy:
        proxy.client = atoll.Client(proxy.address, cluster.token)
        proxy.fs = AtollFileSystem(proxy.address, cluster.token, skip_instance_cache=True)
        yield proxy
        assert proxy.lost == 1


@pytest.fixture
def short_timeouts(monkeypatch):
    """A retry waits for the timeout of a request that may be in flight."""
    monkeypatch.setattr("atoll._api.files.timeout_for", lambda size: TIMEOUT_S)
    monkeypatch.setattr(tags, "Request", lambda *line, **rest: Request(*line, **rest, timeout=TIMEOUT_S))


@pytest.fixture
def tagged(volume):
    """Has the versions 0 to 2, and "prod" at 0."""
    put(volume, {"a": b""})
    put(volume, {"b": b""})
    volume.tag("prod", 0)
    return volume


def losing(proxy, handle, marker, then=lambda: None):
    proxy.lose_response(marker, then)
    return type(handle).from_id(handle.object_id, proxy.client)


def withhold(proxy, marker):
    """The connection of the next request with `marker` breaks before a node has seen it. Returns a function that delivers it."""
    request, held = proxy.upstream.request, []

    def relay(method, url, **rest):
        if held or marker.encode() not in f"{method} {url}".encode() + rest["content"]:
            return request(method, url, **rest)
        held.append(lambda: request(method, url, **rest))
        proxy.lose_response("")
        return httpx.Response(200)

    proxy.upstream.request = relay
    return lambda: held[0]()


def through(proxy, handle):
    return type(handle).from_id(handle.object_id, proxy.client)


def write(nfs, content, path="/f"):
    return nfs.write_file(path, io.BytesIO(content))


def unknown(kind=atoll.exception.TimeoutError):
    return pytest.raises(kind, match="outcome is unknown")


@pytest.mark.parametrize("version", [1, None])
def test_a_tag_move_spares_a_later_one(proxy, tagged, version):
    assert losing(proxy, tagged, "PUT", lambda: tagged.tag("prod", 0)).tag("prod", version) == (version or 2)
    assert tagged.tags() == {"prod": 0}
    assert len({move.client for move in tagged.tag_history("prod")}) == 1


def test_a_conditional_tag_move_spares_its_rollback(proxy, tagged):
    assert losing(proxy, tagged, "PUT", lambda: tagged.rollback_tag("prod")).tag("prod", 1, if_version=0) == 1
    assert tagged.tags() == {"prod": 0}


def test_an_unrecorded_tag_move_spares_a_later_one(proxy, tagged):
    with unknown():
        losing(proxy, tagged, "PUT", lambda: tagged.tag("prod", 2)).tag("prod", 0)
    assert tagged.tags() == {"prod": 2}


def test_a_tag_deletion_spares_a_new_tag(proxy, tagged):
    losing(proxy, tagged, "DELETE", lambda: tagged.tag("prod", 2)).delete_tag("prod")
    assert tagged.tags() == {"prod": 2}


def test_a_tag_move_that_never_arrived_is_repeated(proxy, tagged, short_timeouts):
    withhold(proxy, "PUT")
    assert through(proxy, tagged).tag("prod", 1) == tagged.tags()["prod"] == 1


@pytest.mark.parametrize("later", [{"f": b"else"}, {}], ids=["replaced", "removed"])
def test_an_upload_spares_a_later_change(proxy, nfs, later):
    with unknown():
        write(losing(proxy, nfs, "PUT", lambda: write(nfs, b"else") if later else nfs.remove_file("/f")), b"mine")
    assert contents(nfs) == later


@pytest.mark.parametrize("content", [b"", b"mine"])
def test_a_stored_upload_is_not_sent_again(proxy, nfs, content):
    stored = []
    assert write(losing(proxy, nfs, "PUT", lambda: stored.append(nfs._files().stat("/f")["inode"])), content) == len(content)
    assert (contents(nfs), [nfs._files().stat("/f")["inode"]]) == ({"f": content}, stored)


@pytest.mark.parametrize("path", ["f", "new/f"])
def test_an_upload_that_never_arrived_is_repeated(proxy, nfs, short_timeouts, path):
    write(nfs, b"old")
    # The SDK's estimate of the cluster's time is early by the duration of a request.
    time.sleep(0.2)
    withhold(proxy, "PUT")
    write(through(proxy, nfs), b"new", path)
    assert contents(nfs)[path] == b"new"


def test_an_upload_in_flight_is_awaited(proxy, nfs):
    time.sleep(0.2)
    late = threading.Timer(0.7, withhold(proxy, "PUT"))
    late.start()
    write(through(proxy, nfs), b"mine")
    write(nfs, b"later")
    late.join()
    assert contents(nfs) == {"f": b"later"}


def test_an_upload_that_lands_during_its_check_is_recognised(proxy, nfs, monkeypatch):
    """It arrives after the file was found missing, and before its directory is examined."""
    deliveries, stat = [withhold(proxy, "PUT")], Files.stat

    def stat_then_deliver(files, path):
        found = stat(files, path)
        if deliveries:
            deliveries.pop()()
        return found

    monkeypatch.setattr(Files, "stat", stat_then_deliver)
    write(through(proxy, nfs), b"mine")
    monkeypatch.undo()
    assert contents(nfs) == {"f": b"mine"}


def test_an_upload_from_a_pipe_has_an_unknown_outcome(proxy, nfs):
    with unknown():
        losing(proxy, nfs, "PUT").write_file("/f", Pipe(b""))


@pytest.mark.parametrize("event", ["stored", "replaced", "delayed"])
def test_a_batch_takes_effect_once(proxy, nfs, tmp_path, event):
    for path in "ab":
        (tmp_path / path).write_bytes(b"mine")
    if event == "stored":
        losing(proxy, nfs, "op=batch").add_local_dir(tmp_path, "/")
        write(nfs, b"later", "/a")
    elif event == "replaced":
        with unknown():
            losing(proxy, nfs, "op=batch", lambda: write(nfs, b"later", "/a")).add_local_dir(tmp_path, "/")
    else:
        time.sleep(0.2)
        deliver, request = withhold(proxy, "op=batch"), proxy.upstream.request
        # The first session stays open, as on a node that the client cannot reach.
        proxy.upstream.request = lambda method, url, **rest: httpx.Response(204) if method == "DELETE" else request(method, url, **rest)
        through(proxy, nfs).add_local_dir(tmp_path, "/")
        write(nfs, b"later", "/a")
        deliver()
    assert contents(nfs) == {"a": b"later", "b": b"mine"}


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_copy_spares_a_later_write(proxy, nfs, is_replaced):
    write(nfs, b"mine")
    paths = f"{nfs.object_id}/f", f"{nfs.object_id}/g"
    proxy.lose_response('"copy"', lambda: is_replaced and write(nfs, b"later", "/g"))
    if is_replaced:
        with unknown(OSError):
            proxy.fs.copy(*paths)
    else:
        proxy.fs.copy(*paths)
    assert contents(nfs)["g"] == (b"later" if is_replaced else b"mine")


def test_a_move_spares_its_reversal(proxy, nfs):
    write(nfs, b"mine")
    old, new = f"{nfs.object_id}/f", f"{nfs.object_id}/g"
    proxy.lose_response('"rename"', lambda: AtollFileSystem().mv(new, old))
    with unknown(OSError):
        proxy.fs.mv(old, new)
    assert contents(nfs) == {"f": b"mine"}


@pytest.mark.parametrize("is_reversed", [False, True])
def test_a_volume_rename_spares_its_reversal(proxy, name, is_reversed):
    atoll.Volume.objects.create(name)
    proxy.lose_response("PATCH", lambda: is_reversed and atoll.Volume.rename(f"{name}-new", name))
    if is_reversed:
        with unknown():
            atoll.Volume.rename(name, f"{name}-new", client=proxy.client)
    else:
        atoll.Volume.rename(name, f"{name}-new", client=proxy.client)
    atoll.Volume.objects.delete(name if is_reversed else f"{name}-new")


@pytest.mark.parametrize("is_reversed", [False, True])
def test_a_change_of_regions_spares_its_reversal(proxy, volume, is_reversed):
    regions = tuple(volume.regions().regions)
    handle = losing(proxy, volume, "PATCH", lambda: is_reversed and volume.set_regions(replicate_to="all"))
    if is_reversed:
        with unknown():
            handle.set_regions(replicate_to=regions)
    else:
        handle.set_regions(replicate_to=regions)
    assert set(volume.regions().replicate_to) == set(() if is_reversed else regions)


@pytest.mark.parametrize("marker", ['"commit"', '"rollback"', "POST /v1/filesystems "])
def test_the_last_attempt_has_an_unknown_outcome(proxy, cluster, tagged, name, marker):
    proxy.client = atoll.Client(proxy.address, cluster.token, retry_for=0)
    handle = losing(proxy, tagged, marker)
    with unknown():
        if marker == '"commit"':
            handle.remove_file("a")
        elif marker == '"rollback"':
            handle.rollback(1)
        else:
            atoll.Volume.objects.create(f"{name}-new", client=proxy.client)
