"""Network file systems without a mount."""

import io
import os
import random

import pytest

from atoll import FileEntryType, NetworkFileSystem
from atoll._api import files
from atoll.exception import ExecutionError, InvalidError
from storage import ODD_NAMES, FailingFile, Pipe, ProgressLog, contents, paths, put, read

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]


def listed(nfs, path):
    return [entry.path for entry in nfs.listdir(path)]


def test_write_file_stores_the_whole_source(regional, nfs):
    elsewhere = NetworkFileSystem.from_id(nfs.object_id, regional.client(region="ap-northeast-1"))
    for content in (random.Random(1).randbytes(9 << 20), b"shorter", b""):
        source, progress = io.BytesIO(content), ProgressLog()
        source.seek(3)
        assert nfs.write_file("/d/e/file", source, progress) == len(content)
        assert read(elsewhere, "d/e/file") == content
        progress.check({"/d/e/file": len(content)})
    assert nfs.write_file("pipe", Pipe(b"streamed")) == 8
    assert read(nfs, "pipe") == b"streamed"


def test_local_files_keep_their_names(nfs, tmp_path, monkeypatch):
    (tmp_path / "top/sub/hollow").mkdir(parents=True)
    (tmp_path / "top/sub/b").write_bytes(b"22")
    local = tmp_path / "top/a"
    local.write_bytes(b"1")
    with open(local, "rb") as file:
        nfs.write_file("opened/", file)
    assert nfs.add_local_file(local) == 1
    nfs.add_local_file(str(local), "into/")
    nfs.add_local_file(local, "renamed")
    progress = ProgressLog()
    monkeypatch.chdir(tmp_path / "top")
    nfs.add_local_dir(".", progress_cb=progress)
    progress.check({"/top/a": 1, "/top/sub/b": 2})
    nfs.add_local_dir("sub", "/other")
    nfs.add_local_dir("sub/hollow")
    assert paths(nfs) == [
        "a",
        "into",
        "into/a",
        "opened",
        "opened/a",
        "other",
        "other/b",
        "renamed",
        "top",
        "top/a",
        "top/sub",
        "top/sub/b",
    ]


def test_odd_names(nfs):
    stored = {f"{name}/{name}": os.fsencode(name) for name in ODD_NAMES}
    put(nfs, stored)
    assert contents(nfs) == stored
    for name in ODD_NAMES:
        assert listed(nfs, name) == [name]
        assert listed(nfs, f"*/{name}") == [f"/{name}/{name}"]
        nfs.remove_file(f"{name}/{name}")
        nfs.remove_file(name)
    assert paths(nfs) == []


@pytest.mark.parametrize("page", [2, 1000])
def test_listings_and_globs(nfs, page, monkeypatch):
    monkeypatch.setattr(files, "_PAGE", page)
    put(nfs, dict.fromkeys(["a.txt", ".hidden", "d/b.txt", "d/c.bin", "d/e/f.txt"], b"123"))
    assert [(entry.path, entry.type) for entry in nfs.listdir("/d")][1:] == [("c.bin", FileEntryType.FILE), ("e", FileEntryType.DIRECTORY)]
    assert [(entry.path, entry.size) for entry in nfs.iterdir("d/b.txt")] == [("d/b.txt", 3)]
    below = ["/d/b.txt", "/d/c.bin", "/d/e", "/d/e/f.txt"]
    for pattern, expected in {
        "*": ["/.hidden", "/a.txt", "/d"],
        "*.txt": ["/a.txt"],
        "/d/*.txt": ["/d/b.txt"],
        "*/*/*": ["/d/e/f.txt"],
        "**/*.txt": ["/a.txt", "/d/b.txt", "/d/e/f.txt"],
        "d/**": below,
        "*/**": below,
        "**": ["/.hidden", "/a.txt", "/d", *below],
        "?.*": [],
        "[ad]*": [],
        "missing/*": [],
        "a.txt/**": [],
    }.items():
        assert listed(nfs, pattern) == expected, pattern


def test_errors_change_nothing(nfs, tmp_path):
    stored = {"a": b"1", "d/b": b"2"}
    put(nfs, stored)
    for error, call in [
        (FileNotFoundError, lambda: read(nfs, "missing")),
        (FileNotFoundError, lambda: nfs.listdir("missing")),
        (FileNotFoundError, lambda: nfs.remove_file("missing")),
        (FileNotFoundError, lambda: nfs.add_local_file(tmp_path / "missing")),
        (FileNotFoundError, lambda: nfs.add_local_dir(tmp_path / "missing")),
        (IsADirectoryError, lambda: read(nfs, "d")),
        (IsADirectoryError, lambda: put(nfs, {"d": b""})),
        (NotADirectoryError, lambda: put(nfs, {"a/below": b""})),
        (OSError, lambda: nfs.remove_file("d")),
        (InvalidError, lambda: nfs.remove_file("/", recursive=True)),
        (InvalidError, lambda: put(nfs, {"../a": b""})),
        (InvalidError, lambda: put(nfs, {"nameless/": b""})),
        (InvalidError, lambda: nfs.write_file("x", "a path")),
        (InvalidError, lambda: nfs.write_file("x", io.StringIO("text"))),
        (InvalidError, lambda: nfs.add_local_file(tmp_path)),
    ]:
        with pytest.raises(error):
            call()
    assert (paths(nfs), contents(nfs)) == (["a", "d", "d/b"], stored)
    nfs.remove_file("d", recursive=True)
    assert paths(nfs) == ["a"]


def test_an_interrupted_write_leaves_nothing(nfs):
    put(nfs, {"old": b"1"})
    for path in ("old", "d/e/new"):
        for seekable in (True, False):
            with pytest.raises(OSError, match="the disk failed"):
                nfs.write_file(path, FailingFile(seekable))
        source = io.BytesIO(bytes(3 << 20))
        with pytest.raises(ExecutionError, match="shrank"):
            nfs.write_file(path, source, lambda source=source, **event: source.truncate(2 << 20))
    assert (paths(nfs), read(nfs, "old")) == (["old"], b"1")
