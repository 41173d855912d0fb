"""Volumes without a mount: uploads, listings, downloads and removals."""

import io
import os
import random
import tempfile

import pytest

from atoll import FileEntryType
from atoll._api import files
from atoll.exception import InvalidError, NotFoundError
from storage import ODD_NAMES, FailingFile, Pipe, ProgressLog, contents, paths, put, read

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]


def test_content_round_trip(volume):
    stored = {"empty": b"", "small": b"abc", "d/large": random.Random(1).randbytes(9 << 20), "d/zeros": b"a" + bytes(1 << 20)}
    receipt = put(volume, stored)
    assert (receipt.version, receipt.conflicts) == (1, ())
    assert contents(volume) == stored
    for path, content in stored.items():
        target, progress = io.BytesIO(), ProgressLog()
        assert volume.read_file_into_fileobj(path, target, progress) == len(content)
        assert target.getvalue() == content
        progress.check({f"/{path}": len(content)})


def test_odd_names(volume):
    stored = {f"{name}/{name}": os.fsencode(name) for name in ODD_NAMES}
    receipt = put(volume, stored)
    assert contents(volume) == stored
    assert {change.path[1:] for change in volume.diff(0, receipt)} == {*stored, *ODD_NAMES}
    volume.copy_files(list(stored), "copies")
    for name in ODD_NAMES:
        assert [entry.path for entry in volume.listdir(name)] == [f"{name}/{name}"]
        volume.remove_file(name, recursive=True)
    assert contents(volume) == {f"copies/{name}": os.fsencode(name) for name in ODD_NAMES}


def test_listing_defaults(volume):
    put(volume, {"a": b"123", "d/b": b"", "d/e/c": b"", "star*/x": b""})
    assert [entry.path for entry in volume.listdir("/")] == ["a", "d", "star*"]
    assert sorted(entry.path for entry in volume.iterdir("d")) == ["d/b", "d/e", "d/e/c"]
    assert [(entry.path, entry.type) for entry in volume.listdir("/d/")] == [("d/b", FileEntryType.FILE), ("d/e", FileEntryType.DIRECTORY)]
    [entry] = volume.listdir("a")
    assert (entry.path, entry.size) == ("a", 3)
    assert abs(entry.mtime - volume.history()[0].time.timestamp()) < 600
    for glob in ("*", "**", "d/*", "d/**", "d*"):
        with pytest.raises(InvalidError, match="recursive=True"):
            volume.listdir(glob)
    assert [entry.path for entry in volume.listdir("star*/")] == ["star*/x"]


def test_all_pages_of_a_listing_show_one_version(volume, monkeypatch):
    put(volume, {f"{folder}/{index}": b"" for folder in "abc" for index in range(4)})
    expected = paths(volume)
    assert len(expected) == 15
    monkeypatch.setattr(files, "_PAGE", 2)
    listing = volume.iterdir("/")
    first = next(listing)
    volume.remove_file("b", recursive=True)
    put(volume, {"c/new": b""})
    assert sorted(entry.path for entry in [first, *listing]) == expected


def test_path_errors_change_nothing(volume):
    before = put(volume, {"a": b"1", "d/b": b"2"})
    for error, call in [
        (FileNotFoundError, lambda: read(volume, "missing")),
        (FileNotFoundError, lambda: volume.read_file_into_fileobj("missing", io.BytesIO())),
        (FileNotFoundError, lambda: volume.remove_file("missing", recursive=True)),
        (NotFoundError, lambda: volume.listdir("missing")),
        (IsADirectoryError, lambda: read(volume, "d")),
        (NotADirectoryError, lambda: put(volume, {"new": b"", "a/below": b""})),
        (FileExistsError, lambda: put(volume, {"new": b"", "a": b""}, force=False)),
        (FileExistsError, lambda: put(volume, {"a": bytes(9 << 20)}, force=False)),
        (InvalidError, lambda: volume.remove_file("/", recursive=True)),
        (ValueError, lambda: put(volume, {"new": b"", "d/": b""})),
        (ValueError, lambda: put(volume, {"new/.": b""})),
    ]:
        with pytest.raises(error):
            call()
    with pytest.raises(OSError, match="not empty; pass recursive=True: '/d'"):
        volume.remove_file("d")
    for bad in ("../a", "d/../a", "a\0", "n" * 256, "d/" * 2100 + "a", "\ud800", b"a", None):
        for call in (volume.read_file, volume.iterdir, volume.remove_file, lambda path: put(volume, {path: b""})):
            with pytest.raises(InvalidError, match="invalid path"):
                call(bad)
    for force in (False, True):
        for size in (1, 9 << 20):
            with pytest.raises(IsADirectoryError):
                put(volume, {"d": bytes(size)}, force=force)
    assert volume.history()[0].version == before.version


def test_a_batch_sends_nothing_until_it_ends_well(volume):
    with pytest.raises(KeyError), volume.batch_upload() as batch:
        batch.put_file(io.BytesIO(b"1"), "a")
        assert paths(volume) == []
        raise KeyError
    assert (batch.receipt, paths(volume)) == (None, [])
    with pytest.raises(InvalidError, match="inside `with"):
        batch.put_file(io.BytesIO(), "late")
    assert put(volume, {}).changes == 0


@pytest.mark.parametrize("seekable", [True, False])
def test_a_failing_source_leaves_nothing(volume, seekable):
    put(volume, {"old": b"1"})
    with pytest.raises(OSError, match="the disk failed"), volume.batch_upload(force=True) as batch:
        batch.put_file(io.BytesIO(b"2"), "old")
        batch.put_file(FailingFile(seekable), "d/e/new")
    assert (paths(volume), read(volume, "old")) == (["old"], b"1")


def test_sources_are_read_whole_when_the_batch_ends(volume, tmp_path):
    local, buffer = tmp_path / "log", io.BytesIO()
    local.write_bytes(b"one")
    buffer.write(b"one")
    with volume.batch_upload() as batch:
        batch.put_file(local, "path")
        batch.put_file(buffer, "buffer")
        batch.put_file(buffer, "again")
        batch.put_file(Pipe(b"one two"), "pipe")
        local.write_bytes(b"one two")
        buffer.write(b" two")
    assert contents(volume) == dict.fromkeys(["path", "buffer", "again", "pipe"], b"one two")


def test_unusable_sources(volume, tmp_path):
    with volume.batch_upload() as batch, tempfile.NamedTemporaryFile("w+") as text, open(tmp_path / "out", "wb") as write_only:
        for bad in (b"bytes", io.StringIO("text"), text, write_only, tmp_path):
            with pytest.raises(InvalidError, match="cannot upload"):
                batch.put_file(bad, "a")
        for mode in (-1, 0o10000, "644"):
            with pytest.raises(InvalidError, match="invalid mode"):
                batch.put_file(io.BytesIO(), "a", mode)
        for call in (batch.put_file, batch.put_directory):
            with pytest.raises(FileNotFoundError):
                call(tmp_path / "missing", "a")
    with pytest.raises(InvalidError, match="keep it open"), volume.batch_upload() as batch, open(tmp_path / "out", "rb") as file:
        batch.put_file(file, "a")
    assert paths(volume) == []


def test_put_directory_takes_regular_files(volume, tmp_path):
    (tmp_path / "sub").mkdir()
    (tmp_path / "hollow").mkdir()
    (tmp_path / "a").write_bytes(b"1")
    (tmp_path / "sub/b").write_bytes(b"22")
    (tmp_path / "link").symlink_to("a")
    (tmp_path / "dangling").symlink_to("nowhere")
    (tmp_path / "loop").symlink_to(".")
    os.mkfifo(tmp_path / "fifo")
    progress = ProgressLog()
    with volume.batch_upload(progress_cb=progress) as batch:
        batch.put_directory(tmp_path, "/all")
        batch.put_directory(f"{tmp_path}/", "top/", recursive=False)
    assert paths(volume) == ["all", "all/a", "all/link", "all/sub", "all/sub/b", "top", "top/a", "top/link"]
    progress.check({"/all/a": 1, "/all/link": 1, "/all/sub/b": 2, "/top/a": 1, "/top/link": 1})


def test_read_only_handles(volume):
    put(volume, {"a": b"1"})
    guarded = volume.read_only()
    for call in (guarded.batch_upload, lambda: guarded.remove_file("a"), lambda: guarded.copy_files(["a"], "b")):
        with pytest.raises(InvalidError, match="Read-only Volume can not be written to"):
            call()
    for call in (guarded.with_mount_options, volume.with_mount_options(sub_path="d").read_only):
        with pytest.raises(InvalidError, match="cannot be combined"):
            call()
    put(volume.with_mount_options(read_only=True, sub_path="d"), {"b": b"2"})
    assert contents(guarded) == {"a": b"1", "b": b"2"}


def test_a_batch_without_force_does_not_replace_a_file_created_meanwhile(volume):
    class Overtaken(io.BytesIO):
        def read(self, size=-1):
            if self.tell() == 0:
                put(volume, {"file": b"first"})
            return super().read(size)

    with pytest.raises(FileExistsError, match="/file"), volume.batch_upload() as batch:
        batch.put_file(Overtaken(b"second"), "file")
        batch.put_file(io.BytesIO(b"other"), "other")
    assert contents(volume) == {"file": b"first"}


def test_concurrent_batches_may_create_the_same_directory(volume):
    class Overtaken(io.BytesIO):
        def read(self, size=-1):
            if self.tell() == 0:
                put(volume, {"new/a": b"a"})
            return super().read(size)

    with volume.batch_upload() as batch:
        batch.put_file(Overtaken(b"b"), "new/b")
    assert contents(volume) == {"new/a": b"a", "new/b": b"b"}
