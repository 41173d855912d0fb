"""Each commit with conflicts gives one ConflictWarning, including background commits."""

import io
import warnings
from pathlib import Path

import pytest

import atoll
from atoll import _mounts
from atoll.exception import ConflictWarning
from clusters import wait_for
from storage import put, read

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]


@pytest.fixture
def commit_every(monkeypatch):
    arguments = _mounts.Source.mount_arguments
    return lambda seconds: monkeypatch.setattr(
        _mounts.Source, "mount_arguments", lambda source: [*arguments(source), f"--commit-every={seconds}"]
    )


@pytest.fixture
def warned():
    """Returns the texts of the warnings since its last call."""

    def take():
        texts = [str(each.message) for each in caught if each.category is ConflictWarning]
        caught.clear()
        return texts

    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield take


class Overtaken(io.BytesIO):
    """A source during whose upload another client commits the same path."""

    def __init__(self, volume, path):
        super().__init__(b"mine")
        self.overtake = [lambda: put(volume, {path: b"theirs"})]

    def read(self, *size):
        while self.overtake:
            self.overtake.pop()()
        return super().read(*size)


def test_a_batch_upload(volume, warned):
    put(volume, {"a": b"base"})
    assert warned() == []
    with volume.batch_upload(force=True) as batch:
        batch.put_file(Overtaken(volume, "a"), "a")
    [text], [conflict] = warned(), batch.receipt.conflicts
    assert f"v{batch.receipt.version} " in text and f"/a ({conflict.reason})" in text


def test_a_mounts_commit_and_its_exit(volume, tmp_path, commit_every, warned, capfd):
    commit_every(0)
    with volume.mount(tmp_path / "point") as point:
        put(volume, {"first": b"theirs", "last": b"theirs"})
        Path(point, "first").write_bytes(b"mine")
        volume.commit()
        [text] = warned()
        assert "/first" in text
        Path(point, "last").write_bytes(b"mine")
    [text] = warned()
    assert "/last" in text and "conflict" not in capfd.readouterr().err


def test_a_background_commit_is_reported_by_the_next_request(volume, tmp_path, commit_every):
    commit_every(1)
    with warnings.catch_warnings(), volume.mount(tmp_path / "point") as point:
        warnings.simplefilter("error", ConflictWarning)
        put(volume, {"a": b"theirs"})
        Path(point, "a").write_bytes(b"mine")
        wait_for(lambda: read(volume, "a") == b"mine")
        with pytest.raises(ConflictWarning, match="/a "):
            volume.commit()
        volume.reload()


def test_a_functions_final_commit(volume, tmp_path, warned):
    app, point = atoll.App(), tmp_path / "point"

    @app.function(volumes={str(point): volume})
    def overwrite():
        with volume.batch_upload() as batch:
            batch.put_file(io.BytesIO(b"theirs"), "a")
        (point / "a").write_bytes(b"mine")

    with app.run():
        overwrite.remote()
    [text] = warned()
    assert "/a " in text


def test_a_listed_conflict_without_a_losing_version(cluster, volume, tmp_path, commit_every):
    commit_every(0)
    put(volume, {"a": b"base"})
    with pytest.warns(ConflictWarning), volume.mount(tmp_path / "point") as point:
        Path(point, "a").write_bytes(b"back")
        volume.remove_file("a")
    [conflict] = volume.conflicts()
    assert conflict.index is not None and conflict.losing_version is None
    assert cluster.cli("volume", "conflicts", volume.object_id).stdout.split()[-2:] == ["none", "-"]
    volume.resolve_conflict(conflict)
    assert volume.conflicts() == []
