"""Dict, and the names and lifetimes that it shares with Queue."""

import asyncio
import collections
import enum
import pickle
import uuid

import pytest

import atoll
from atoll._collections.keys import digest
from atoll.dict import Dict
from atoll.exception import AlreadyExistsError, DataLossError, InvalidError, NotFoundError, ResourceExhaustedError
from atoll.queue import Queue
from storage import contents, put

pytestmark = pytest.mark.one_node
LARGE = "x" * 10_000


@pytest.fixture
def shared(cluster):
    with Dict.ephemeral() as handle:
        yield handle


def value_files(handle):
    return [entry.path for entry in atoll.NetworkFileSystem.from_id(handle.object_id).listdir("/*/values/*")]


@pytest.mark.parametrize("value", [None, LARGE], ids=["inline", "file"])
def test_operations(shared, value):
    assert (shared.len(), shared.get("a"), shared.get("a", 1), shared.pop("a", None), "a" in shared) == (0, None, 1, None, False)
    for missing in (shared.__getitem__, shared.__delitem__, shared.pop):
        with pytest.raises(KeyError):
            missing("a")
    assert [shared.put("a", each, skip_if_exists=True) for each in (value, [value])] == [True, False]
    shared["b"] = [value]
    shared.update({1: value}, b=value, other=value)
    assert dict(shared.items()) == dict.fromkeys(["a", "b", 1, "other"], value)
    assert (set(shared), list(shared.values()), shared.len()) == ({"a", "b", 1, "other"}, [value] * 4, 4)
    del shared["b"]
    assert (shared["a"], shared.pop("a"), shared.len()) == (value, value, 2)
    shared.clear()
    assert (shared.len(), value_files(shared)) == (0, [])


def test_equal_keys_are_one_entry_however_they_pickle(shared):
    word = "key"
    for first, second in [(1, 1.0), (False, -0.0), ((word, word), (word, "".join(word))), (frozenset([0, 8]), frozenset([8, 0]))]:
        assert pickle.dumps(first) != pickle.dumps(second)
        shared[first] = "old"
        shared[second] = "new"
        assert repr(list(shared.items())) == repr([(first, "new")])
        del shared[second]


def test_digests_agree_with_equality_and_are_stable():
    keys = [None, "none", "", b"", (), ((),), frozenset(), 1, "0x1", 1.5, float("inf"), 2**53 + 1, 2.0**53, 2**53, (1, 2), (2, 1), "😀"]
    keys += ["\ud83d\ude00", uuid.UUID(int=1), collections.namedtuple("Pair", "a b")(1, 2), enum.IntEnum("Number", "ONE").ONE]
    assert all((digest(a) == digest(b)) == (a == b) for a in keys for b in keys)
    assert digest((None, 1, 1.5, "a", b"a", frozenset("ab")))[:16] == "d2d84d52e97afbf4"


@pytest.mark.parametrize("key", [[1], float("nan"), (object(),), "k" * 70_000], ids=["list", "nan", "object", "long"])
def test_an_invalid_key_stores_nothing(shared, key):
    with pytest.raises(InvalidError, match="key"):
        shared[key] = LARGE
    assert (shared.len(), value_files(shared)) == (0, [])


def test_a_full_shard_can_shrink(shared, monkeypatch):
    shared["a"] = 1
    monkeypatch.setattr("atoll._collections.store._SHARD_BYTES_MAX", 1)
    with pytest.raises(ResourceExhaustedError):
        shared["b"] = LARGE
    assert (shared.pop("a"), value_files(shared)) == (1, [])


@pytest.mark.parametrize(("kind", "other"), [(Dict, Queue), (Queue, Dict)])
def test_names_and_ids(cluster, name, kind, other):
    with pytest.raises(NotFoundError):
        kind.from_name(name).len()
    kind.objects.create(name)
    with pytest.raises(AlreadyExistsError):
        kind.objects.create(name)
    namesake = other.from_name(name, create_if_missing=True).hydrate()
    (handle,) = kind.objects.list(max_objects=1)
    assert kind.from_id(handle.object_id).info().name == name
    with other.ephemeral() as unnamed:
        assert other.from_id(unnamed.object_id).len() == 0
        for invalid in (kind, kind.from_id(namesake.object_id).len, kind.from_id(unnamed.object_id).len, lambda: kind.from_name("n" * 54)):
            with pytest.raises(InvalidError):
                invalid()
    kind.objects.delete(name)
    kind.objects.delete(name, allow_missing=True)
    with pytest.raises(NotFoundError):
        handle.len()
    assert namesake.len() == 0


def test_foreign_files_are_kept(cluster, name):
    shared, files = Dict.from_name(name, create_if_missing=True), atoll.NetworkFileSystem.from_name(f"atoll-dict.{name}")
    shared["a"] = LARGE
    foreign = dict.fromkeys(["notes", "atoll-dict/shards/notes", "atoll-dict/values/notes"], b"mine")
    put(files, foreign)
    shared.clear()
    with pytest.raises(InvalidError, match="also holds"):
        Dict.objects.delete(name)
    for path in foreign:
        files.remove_file(path)

    overwritten = dict.fromkeys(contents(files), b"mine")
    put(files, overwritten)
    for refused in (shared.clear, lambda: shared.put("a", LARGE), lambda: Dict.objects.delete(name)):
        with pytest.raises(DataLossError, match="another program"):
            refused()
    assert contents(files) == overwritten


def test_a_missing_value_file_is_reported(shared):
    shared["a"] = LARGE
    atoll.NetworkFileSystem.from_id(shared.object_id).remove_file(*value_files(shared))
    for read in (shared.get, shared.pop, lambda _: list(shared.values())):
        with pytest.raises(DataLossError, match="is missing"):
            read("a")
    del shared["a"]


def test_aio(cluster):
    async def main():
        async with Dict.ephemeral() as shared:
            stored = await asyncio.gather(*(shared.put.aio("a", n, skip_if_exists=True) for n in range(8)))
            assert [item async for item in shared.items.aio()] == [("a", n) for n in range(8) if stored[n]]

    asyncio.run(main())


def test_a_stored_handle_has_its_readers_token(cluster):
    client = cluster.client()
    with Dict.ephemeral(client=client) as shared, Queue.ephemeral(client) as replies:
        shared["replies"] = replies
        shared["replies"].put(shared)
        for handle in (shared, replies):
            stored = contents(atoll.NetworkFileSystem.from_id(handle.object_id))
            assert not any(cluster.token.encode() in content for content in stored.values())
        assert next(replies.iterate()).len() == replies.get().len() == 1
        with pytest.raises(InvalidError, match="another token"):
            shared["other"] = Queue.from_name("other", client=atoll.Client(cluster.nodes[0]["endpoints"]["http"], "other"))
