"""Tags, and reads through a tag that moves."""

import pickle
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from fsspec.callbacks import Callback

import atoll
from atoll.exception import ConflictError, InvalidError, NotFoundError
from atoll.fsspec import AtollFileSystem
from storage import contents, put, read

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]

# "a" is larger than the head that fsspec fetches when it opens a file.
OLD = {"a": b"1" * 100_000, "d/b": b"1", "d/e/c": b"1"}
NEW = {"a": b"2" * 100_001, "d/b": b"2", "d/e/c": b"2", "d/e/new": b"2"}


@pytest.fixture
def released(volume):
    """Version 1 is OLD and has the tag "prod". Version 2 is NEW."""
    volume.tag("prod", put(volume, OLD))
    put(volume, NEW)
    return volume


def test_set_move_list_and_delete(released):
    assert (released.tag("v1.0", "prod"), released.tag("prod"), released.tag("empty", 0)) == (1, 2, 0)
    assert released.tags() == released.tags(stale=True) == {"empty": 0, "prod": 2, "v1.0": 1}
    history = released.history()
    assert [version.tags for version in history] == [("prod",), ("v1.0",), ("empty",)]
    released.delete_tag("prod")
    assert (list(released.tags()), released.history()) == (["empty", "v1.0"], history)


def test_one_of_two_conditional_moves_wins(released):
    with ThreadPoolExecutor() as pool:
        moves = [pool.submit(released.tag, "prod", version, if_version=1) for version in (0, 2)]
    winner, loser = sorted(moves, key=lambda move: move.exception() is not None)
    assert isinstance(loser.exception(), ConflictError)
    assert released.tags() == {"prod": winner.result()}


def test_diff_clone_and_rollback_take_a_tag(released, name):
    assert released.diff("prod", 2) == released.diff(1, 2) != []
    clone = released.at("prod").clone(name)
    assert (contents(atoll.Volume.from_name(name)), clone.tags()) == (OLD, {})
    put(clone, {"own": b""})
    assert contents(released.clone(f"{name}-newest")) == NEW
    with pytest.raises(atoll.exception.AlreadyExistsError):
        released.clone(name)
    released.rollback("prod")
    assert contents(released) == OLD


def test_a_handle_stays_on_the_version_of_its_first_use(released, tmp_path):
    used, unused = released.at("prod"), released.at("prod")
    assert read(used, "d/b") == b"1"
    released.tag("prod", 2)
    assert contents(used) == contents(used.read_only()) == contents(pickle.loads(pickle.dumps(used))) == OLD
    assert contents(unused) == contents(used.at("prod")) == NEW
    with used.mount(tmp_path):
        assert (tmp_path / "d/b").read_bytes() == b"1"
        with pytest.raises(RuntimeError, match="fixed version 1"):
            used.reload()


def test_workers_mount_the_version_that_the_app_started_with(released, tmp_path):
    app = atoll.App()

    @app.function(volumes={tmp_path: released.at("prod")})
    def load():
        return Path(tmp_path, "d/b").read_bytes()

    with app.run():
        released.tag("prod", 2)
        assert load.remote() == b"1"


def test_fsspec_resolves_a_tag_once_for_each_call(released, tmp_path):
    fs, root = AtollFileSystem(version="prod"), released.object_id
    steps = fs.walk(root)
    next(steps)
    with fs.open(f"{root}/a") as file:
        released.tag("prod", 2)
        assert fs.cat(f"{root}/d/b") == b"2"
        assert pickle.loads(pickle.dumps(file)).read() == file.read() == OLD["a"]
    assert [files for _, _, files in steps] == [["b"], ["c"]]

    move_back = Callback(hooks={"move": lambda *_, **__: released.tag("prod", 1)})
    fs.get(f"{root}/", str(tmp_path), recursive=True, callback=move_back)
    assert {path: (tmp_path / path).read_bytes() for path in NEW} == NEW
    assert fs.cat(f"{root}/d/b") == b"1"
    with pytest.raises(PermissionError):
        fs.rm(f"{root}/a")
    released.delete_tag("prod")
    with pytest.raises(FileNotFoundError, match="tag 'prod'"):
        fs.ls(root)


def test_refusals_change_nothing(released, tmp_path):
    def follow(tag):
        released.mount(tmp_path, follow=tag).__enter__()

    uses = [released.delete_tag, released.rollback, follow, lambda tag: released.tag("x", tag), lambda tag: read(released.at(tag), "a")]
    for bad in ("", "3", "v3", "-a", "..", "a/b", "a\n", "é", "x" * 65, b"a"):
        for call in (released.tag, released.watch, *uses):
            with pytest.raises(InvalidError, match=r"invalid (tag|version)"):
                call(bad)
        with pytest.raises(ValueError, match="invalid version"):
            AtollFileSystem(version=bad)
    for call in uses:
        with pytest.raises(NotFoundError, match="tag 'missing'") as raised:
            call("missing")
        assert not isinstance(raised.value, FileNotFoundError)
    with pytest.raises(NotFoundError, match="version"):
        released.tag("prod", 99)
    with pytest.raises(ConflictError):
        released.tag("missing", if_version=1)
    for call in (released.read_only().tag, released.at(2).tag, released.read_only().delete_tag):
        with pytest.raises(InvalidError, match="Read-only"):
            call("prod")
    with pytest.raises(InvalidError, match="follow cannot be combined"):
        released.at("prod").mount(tmp_path, follow=True)
    assert released.tags() == {"prod": 1}
