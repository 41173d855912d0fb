"""Snapshots of network file systems."""

import asyncio
import io
import pickle
from pathlib import Path

import pytest

import atoll
from atoll.exception import AlreadyExistsError, InvalidError, NotFoundError, TimeoutError
from atoll.fsspec import AtollFileSystem
from http_api import Proxy
from storage import contents, put, read

pytest_plugins = ["storage"]

pytestmark = pytest.mark.one_node

OLD = {"a": b"1" * 100_000, "d/b": b"1"}
NEW = {"a": b"2", "c": b"2"}


@pytest.fixture
def changed(nfs):
    """Holds NEW. Its snapshot "before" holds OLD."""
    put(nfs, OLD)
    nfs.snapshot("before")
    nfs.remove_file("d", recursive=True)
    put(nfs, NEW)
    return nfs


def test_snapshots_are_listed_oldest_first(nfs):
    assert nfs.snapshots() == []
    put(nfs, OLD)
    named, unnamed = nfs.snapshot("z"), nfs.snapshot()
    assert nfs.snapshots() == [named, unnamed]
    assert (named.name, named.files, named.scheduled) == ("z", len(OLD), False)
    assert named.bytes >= len(OLD["a"]) and named.version < unnamed.version and named.created_at <= unnamed.created_at


def test_unnamed_snapshots_in_quick_succession_get_distinct_names(nfs):
    assert len({nfs.snapshot().name for _ in range(3)}) == 3


def test_a_snapshot_is_read_by_name_version_or_record(changed):
    [snapshot] = changed.snapshots()
    for selector in ("before", snapshot.version, snapshot):
        assert contents(changed.at(selector)) == OLD
    assert contents(pickle.loads(pickle.dumps(changed.at("before")))) == OLD
    assert contents(changed) == NEW


def test_a_snapshot_refuses_changes(changed, tmp_path):
    for number in range(3):
        (tmp_path / str(number)).write_text("new")
    past = changed.at("before")
    for change in (
        lambda: past.write_file("a", io.BytesIO()),
        lambda: past.add_local_file(tmp_path / "0"),
        lambda: past.add_local_dir(tmp_path),
        lambda: past.remove_file("a"),
        past.snapshot,
    ):
        with pytest.raises(InvalidError, match="read-only"):
            change()
    assert contents(changed) == NEW


def test_invalid_taken_and_unknown_names(changed):
    for bad in ("", "3", "v3", "a/b", "x" * 65, b"a"):
        for call in (changed.snapshot, changed.at):
            with pytest.raises(InvalidError, match="invalid snapshot"):
                call(bad)
    with pytest.raises(InvalidError, match="auto-"):
        changed.snapshot("auto-1")
    with pytest.raises(AlreadyExistsError):
        changed.snapshot("before")
    for missing, kind in (("missing", NotFoundError), (1 << 40, atoll.Error)):
        with pytest.raises(kind, match="snapshot") as raised:
            read(changed.at(missing), "a")
        assert not isinstance(raised.value, FileNotFoundError)


def test_a_lost_response_takes_no_second_snapshot(cluster, nfs):
    with Proxy([node["endpoints"]["http"] for node in cluster.nodes]) as proxy:
        proxied = atoll.NetworkFileSystem.from_id(nfs.object_id, atoll.Client(proxy.address, cluster.token))
        proxy.lose_response("/snapshots")
        assert [proxied.snapshot("once")] == nfs.snapshots()
        proxy.lose_response("/snapshots")
        with pytest.raises(TimeoutError, match="outcome is unknown"):
            proxied.snapshot()
        assert (proxy.lost, len(nfs.snapshots())) == (2, 2)


def test_a_mount_shows_the_snapshot_read_only(changed, tmp_path):
    with changed.at("before").mount(tmp_path):
        assert (tmp_path / "d/b").read_bytes() == OLD["d/b"]
        with pytest.raises(OSError, match="Read-only"):
            (tmp_path / "new").touch()


@pytest.mark.long
def test_a_function_mounts_a_snapshot(changed, tmp_path):
    app = atoll.App()

    @app.function(network_file_systems={tmp_path: changed.at("before")})
    def load():
        return Path(tmp_path, "d/b").read_bytes()

    with app.run():
        assert load.remote() == OLD["d/b"]


def test_fsspec_reads_a_snapshot(changed):
    root = changed.object_id
    for version in ("before", changed.snapshots()[0].version):
        fs = AtollFileSystem(version=version)
        assert fs.cat(fs.find(root)) == {f"{root}/{path}": content for path, content in OLD.items()}
    with fs.open(f"{root}/a") as file:
        assert pickle.loads(pickle.dumps(file)).read() == OLD["a"]
    with pytest.raises(PermissionError):
        fs.pipe(f"{root}/a", b"")
    with pytest.raises(FileNotFoundError, match="snapshot 'missing'"):
        AtollFileSystem(version="missing").ls(root)


def test_fsspec_skips_file_systems_without_the_snapshot(cluster, name):
    cluster.cli("environment", "create", name)
    first, second = (atoll.NetworkFileSystem.from_name(each, create_if_missing=True, environment_name=name) for each in "ab")
    put(first, {"file": b""})
    put(second, {"file": b""})
    first.snapshot("before")
    assert AtollFileSystem(environment=name, version="before").find("") == ["a/file"]


def test_aio(nfs):
    async def main():
        assert [await nfs.snapshot.aio("first")] == await nfs.snapshots.aio()

    asyncio.run(main())
