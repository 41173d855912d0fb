"""A volume's history, past versions, differences and rollback."""

import pickle

import pytest

from atoll import Change
from atoll.exception import InvalidError, NotFoundError
from clusters import REGIONS
from storage import contents, paths, put, read

pytest_plugins = ["storage"]


def test_history_has_the_users_messages(volume):
    messages = ["first", "", "two\nlines é ", "quoted (request 0123456789abcdef)"]
    receipts = [put(volume, {"a": message.encode()}, message=message) for message in messages]
    volume.remove_file("a")
    history = volume.history()
    assert [version.message for version in history[:5]] == ["", *reversed(messages)]
    assert [(version.version, version.digest) for version in history[1:5]] == [(item.version, item.digest) for item in reversed(receipts)]
    assert history[0].region in REGIONS and history[0].time >= history[1].time
    assert volume.history(limit=2) == history[:2]


def test_a_receipt_names_the_regions_that_were_awaited(volume):
    assert sorted(put(volume, {"a": b"1"}, wait="all").complete_regions) == sorted(REGIONS)
    assert "eu-west-1" in put(volume, {"a": b"2"}, wait=["eu-west-1"]).complete_regions
    with pytest.raises(NotFoundError, match="no replica in mars"):
        put(volume, {"a": b"3"}, wait=["mars"])
    for bad in ({"wait": []}, {"wait": ""}, {"wait": True}, {"wait": [1]}, {"message": "x" * 5000}):
        with pytest.raises(InvalidError, match="invalid"):
            volume.batch_upload(**bad)
    assert read(volume, "a") == b"2"


def test_reading_a_past_version(volume):
    first = put(volume, {"a": b"1"})
    put(volume, {"a": b"2", "b": b""})
    past = volume.at(first)
    same = [volume.at(1), volume.at(volume.history()[1]), pickle.loads(pickle.dumps(past))]
    for handle in [past, *same, past.read_only(), volume.read_only().at(1).read_only()]:
        assert contents(handle) == {"a": b"1"}
    assert paths(volume.at(0)) == []
    with pytest.raises(FileNotFoundError):
        read(past, "b")
    for call in (past.batch_upload, lambda: past.remove_file("a"), lambda: past.rollback(0)):
        with pytest.raises(InvalidError, match=r"Read-only.*at\(\)"):
            call()
    assert read(volume, "a") == b"2"


def test_diff_and_rollback(volume):
    first = put(volume, {"changed": b"1", "removed": b"22"})
    put(volume, {"changed": b"333", "added": b"4444"})
    volume.remove_file("removed")
    latest = volume.history()[0]
    changes = {change.path: change for change in volume.diff(first, latest)}
    assert {path: change.kind for path, change in changes.items()} == {"/added": "added", "/changed": "modified", "/removed": "removed"}
    assert changes["/added"] == Change("added", "/added", 4)

    restored = volume.rollback(first)
    assert restored.version == latest.version + 1
    assert volume.diff(first, restored) == []
    assert contents(volume) == {"changed": b"1", "removed": b"22"}
    assert read(volume.at(latest), "added") == b"4444"


def test_bad_versions_change_nothing(volume, tmp_path):
    put(volume, {"a": b"1"})
    for bad in (-1, "1", 1.0, True, None, 2**63):
        for call in (volume.at, volume.rollback, lambda version: volume.diff(0, version)):
            with pytest.raises(InvalidError, match="invalid version"):
                call(bad)
    future = volume.at(99)
    calls = [lambda: paths(future), lambda: read(future, "a"), lambda: volume.rollback(99), lambda: volume.diff(1, 99)]
    for call in [*calls, future.mount(tmp_path).__enter__]:
        with pytest.raises(NotFoundError, match="version") as raised:
            call()
        assert not isinstance(raised.value, FileNotFoundError)
    for bad in (0, 10_001, None):
        for call in (volume.history, volume.conflicts):
            with pytest.raises(InvalidError, match="invalid limit"):
                call(bad)
    assert volume.history()[0].version == 1
