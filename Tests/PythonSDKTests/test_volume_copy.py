"""`Volume.copy_files`, compared with the system's `cp`."""

import subprocess

import pytest

import atoll
from atoll._api import files
from atoll._api.transport import Transport
from atoll.exception import InvalidError
from atoll.fsspec import AtollFileSystem
from storage import contents, paths, put

pytestmark = pytest.mark.one_node

TREE = {path: path.encode() for path in ["a", "b", "d/a", "d/s/x", "d/s/y", "d/t/z", "e/d/a", "e/d/own", "e/d/s/x", "f/a/in", "g/d/s"]}


@pytest.fixture(scope="module")
def filled(cluster):
    with atoll.Volume.ephemeral() as handle:
        yield handle, put(handle, TREE)


@pytest.fixture
def volume(filled, monkeypatch):
    monkeypatch.setattr(files, "_PAGE", 2)
    handle, start = filled
    handle.rollback(start)
    return handle


@pytest.mark.parametrize(
    "command", ["a new", "a b", "a d", "a b d/", "-r a new", "-r d new", "-r d/ f", "-r d e", "-r d/. e/d", "-r d/. ."]
)
def test_the_result_is_that_of_cp(volume, command, tmp_path):
    for path, content in TREE.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_bytes(content)
    subprocess.run(["cp", *command.split()], cwd=tmp_path, check=True)
    before = volume.history()[0].version
    *sources, target = command.removeprefix("-r ").split()
    volume.copy_files(sources, target, recursive=command.startswith("-r"))

    local = {str(path.relative_to(tmp_path)): path for path in tmp_path.rglob("*")}
    assert paths(volume) == sorted(local)
    assert contents(volume) == {name: path.read_bytes() for name, path in local.items() if path.is_file()}
    assert volume.history()[0].version == before + 1


def test_missing_directories_are_created(volume):
    volume.copy_files(["a"], "x/y/name")
    volume.copy_files(["a"], "one/")
    volume.copy_files(["a", "b"], "two")
    assert contents(volume) == {**TREE, "x/y/name": b"a", "one/a": b"a", "two/a": b"a", "two/b": b"b"}


def test_a_refused_copy_changes_nothing(volume):
    before = volume.history()[0]
    for sources, target, recursive, error, text in [
        (["a", "missing"], "new", False, FileNotFoundError, "'/missing'"),
        (["missing"], "missing/x", True, FileNotFoundError, "'/missing'"),
        (["d"], "new", False, IsADirectoryError, "recursive=True"),
        (["a"], "f", False, IsADirectoryError, "'/f/a'"),
        (["d/."], "f", True, IsADirectoryError, "'/f/a'"),
        (["d"], "g", True, NotADirectoryError, "'/g/d/s'"),
        (["d"], "a", True, NotADirectoryError, "'/a'"),
        (["a", "d/a"], "b", False, NotADirectoryError, "'/b'"),
        (["a", "d/a"], "new", False, InvalidError, "copied there too"),
        (["a"], "a", False, InvalidError, "is the source"),
        (["d"], "/", True, InvalidError, "is the source"),
        (["d"], "d/s", True, InvalidError, "inside it"),
        (["/"], "new", True, InvalidError, "inside it"),
        ("a", "new", False, InvalidError, "list"),
        ([], "new", False, InvalidError, "list"),
    ]:
        with pytest.raises(error, match=text):
            volume.copy_files(sources, target, recursive)
    assert volume.history()[0] == before


def test_a_recursive_copy_and_its_commit_get_the_longest_timeout(volume, monkeypatch):
    send, timeouts = Transport.send, []

    def record(transport, node, request, content=None):
        if (request.json or {}).get("op") in ("copy", "commit"):
            timeouts.append(request.timeout)
        return send(transport, node, request, content)

    monkeypatch.setattr(Transport, "send", record)
    volume.copy_files(["d"], "new", recursive=True)
    volume.copy_files(["d"], "e", recursive=True)
    AtollFileSystem().copy(f"{volume.object_id}/d", f"{volume.object_id}/other", recursive=True)
    assert timeouts == [600] * 6
