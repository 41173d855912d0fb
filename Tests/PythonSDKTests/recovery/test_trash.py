"""Listing and undeleting the file systems in the trash."""

import asyncio
from datetime import timedelta

import pytest

import atoll
from atoll import NetworkFileSystem, Volume
from atoll.exception import AlreadyExistsError, InvalidError, NotFoundError
from http_api import Proxy
from storage import KINDS, contents, put

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]

each_kind = pytest.mark.parametrize("kind", KINDS)


def create_and_delete(kind, name, content=b"", **where):
    """Returns the id of a deleted file system that holds one file."""
    handle = kind.from_name(name, create_if_missing=True, **where)
    put(handle, {"file": content})
    kind.objects.delete(name, **where)
    return handle.object_id


def deleted_ids(kind, name, **where):
    return [entry.object_id for entry in kind.objects.list_deleted(**where) if entry.name == name]


@each_kind
def test_undelete_by_name_restores_the_id_and_the_files(kind, name):
    id = create_and_delete(kind, name, b"kept")
    entry = kind.objects.list_deleted()[0]
    assert (entry.object_id, entry.name, entry.expires_at - entry.deleted_at) == (id, name, timedelta(days=1))
    assert entry.deleted_by

    restored = kind.objects.undelete(name)

    assert (type(restored), restored.object_id, restored.name) == (kind, id, name)
    assert contents(restored) == contents(kind.from_name(name)) == {"file": b"kept"}
    assert deleted_ids(kind, name) == []
    for gone in (name, id):
        with pytest.raises(NotFoundError):
            kind.objects.undelete(gone)


@each_kind
def test_an_ambiguous_name_needs_an_id_and_a_taken_name_a_new_one(kind, name):
    first, second = (create_and_delete(kind, name, content) for content in (b"1", b"2"))
    assert deleted_ids(kind, name) == [second, first]
    with pytest.raises(InvalidError, match=f"2 deleted file systems.*{second}.*{first}"):
        kind.objects.undelete(name)

    assert contents(kind.objects.undelete(first)) == {"file": b"1"}
    with pytest.raises(AlreadyExistsError):
        kind.objects.undelete(name)
    assert kind.objects.undelete(name, new_name=f"{name}-2").name == f"{name}-2"
    assert contents(kind.from_name(f"{name}-2")) == {"file": b"2"}


def test_kinds_and_environments_are_separate(cluster, name):
    cluster.cli("environment", "create", name)
    id = create_and_delete(Volume, name, environment_name=name)
    assert deleted_ids(Volume, name) == deleted_ids(NetworkFileSystem, name, environment_name=name) == []
    with pytest.raises(NotFoundError):
        Volume.objects.undelete(name)
    with pytest.raises(NotFoundError):
        NetworkFileSystem.objects.undelete(name, environment_name=name)
    with pytest.raises(InvalidError, match="is not the id of a NetworkFileSystem"):
        NetworkFileSystem.objects.undelete(id)
    assert Volume.objects.undelete(name, environment_name=name).object_id == id


@pytest.mark.parametrize("bad", ["", "a/b", 3])
def test_invalid_names_are_refused(name, bad):
    with pytest.raises(InvalidError, match="Invalid Volume name"):
        Volume.objects.undelete(bad)
    with pytest.raises(InvalidError, match="Invalid Volume name"):
        Volume.objects.undelete(name, new_name=bad)


def test_an_undelete_whose_response_is_lost_succeeds(cluster, name):
    id = create_and_delete(Volume, name)
    with Proxy([node["endpoints"]["http"] for node in cluster.nodes]) as proxy:
        proxy.lose_response("/undelete")
        assert Volume.objects.undelete(name, client=atoll.Client(proxy.address, cluster.token)).object_id == id
        assert proxy.lost == 1


def test_a_deleted_dict_is_restored_with_its_file_system(name):
    atoll.Dict.from_name(name, create_if_missing=True)["key"] = 1
    atoll.Dict.objects.delete(name)
    NetworkFileSystem.objects.undelete(f"atoll-dict.{name}")
    assert atoll.Dict.from_name(name)["key"] == 1


def test_aio(name):
    id = create_and_delete(NetworkFileSystem, name)

    async def main():
        assert (await NetworkFileSystem.objects.list_deleted.aio())[0].object_id == id
        assert (await NetworkFileSystem.objects.undelete.aio(id)).name == name

    asyncio.run(main())
