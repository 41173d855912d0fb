"""ATOLL_RECORD and `--record`."""

import io
import json
import os
import warnings

import fsspec
import pytest
from launching import write

import atoll
import atoll.fsspec
from atoll.exception import InvalidError, RecordingWarning

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


def written(folder):
    """For each recording, the name of its file system and the paths that it wrote."""
    found = []
    for file in folder.iterdir():
        events = [json.loads(line) for line in file.read_text().splitlines() if not line.startswith("#")]
        found.append((file.name.partition("-us-")[0], sorted({event["path"] for event in events if event.get("op") == "write"})))
    return sorted(found)


@pytest.mark.long
def test_each_worker_records_to_its_own_file(cluster, tmp_path, name):
    source = f"""
        share = modal.NetworkFileSystem.from_name("{name}", create_if_missing=True)

        @app.function(network_file_systems={{here / "share": share}}, single_use_containers=True)
        def touch(file):
            (here / "share" / file).write_text("x")

        @app.local_entrypoint()
        def main():
            os.chdir("/")
            list(touch.map("ab"))
    """
    result = cluster.python("-m", "atoll", "run", "--record", "new/traces", write(tmp_path / "job.py", source), cwd=tmp_path)
    assert result.returncode == 0 and "record" not in result.stderr, result.stderr
    assert written(tmp_path / "new/traces") == [(name, ["a"]), (name, ["b"])]


def test_a_worker_records_each_network_file_system_and_no_volume(tmp_path, name, monkeypatch):
    monkeypatch.setenv("ATOLL_RECORD", str(tmp_path / "traces"))
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)
    shares = {tmp_path / each: atoll.NetworkFileSystem.from_name(f"{name}-{each}", create_if_missing=True) for each in "ac"}

    @app.function(network_file_systems=shares, volumes={tmp_path / "b": volume})
    def touch():
        for each in "abc":
            (tmp_path / each / each).write_text("x")

    with app.run():
        touch.remote()
    assert written(tmp_path / "traces") == [(f"{name}-a", ["a"]), (f"{name}-c", ["c"])]


def test_a_mount_in_a_with_block_is_recorded(tmp_path, name, monkeypatch):
    monkeypatch.setenv("ATOLL_RECORD", str(tmp_path / "traces"))
    with atoll.NetworkFileSystem.from_name(name, create_if_missing=True).mount(tmp_path / "share", region="us-east-1"):
        (tmp_path / "share/a").write_text("x")
    assert written(tmp_path / "traces") == [(name, ["a"])]


def test_calls_without_a_mount_warn(tmp_path, name, monkeypatch):
    share = atoll.NetworkFileSystem.from_name(name, create_if_missing=True)
    monkeypatch.setenv("ATOLL_RECORD", str(tmp_path))
    for call in (
        lambda: share.write_file("a", io.BytesIO(b"x")),
        lambda: list(share.read_file("a")),
        lambda: share.read_file_into_fileobj("a", io.BytesIO()),
        lambda: share.listdir("/"),
        lambda: fsspec.filesystem("atoll").cat(f"{name}/a"),
        lambda: share.remove_file("a"),
    ):
        with pytest.warns(RecordingWarning, match=f"on NetworkFileSystem '{name}' uses no mount") as caught:
            call()
        assert caught[0].filename == __file__
    with warnings.catch_warnings(), atoll.Volume.ephemeral() as volume, atoll.Dict.ephemeral() as values:
        warnings.simplefilter("error", RecordingWarning)
        values["a"] = volume.listdir("/")
        monkeypatch.delenv("ATOLL_RECORD")
        share.listdir("/")


def test_an_app_that_records_nothing_says_so(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("ATOLL_RECORD", str(tmp_path))
    with atoll.App("idle").run():
        pass
    assert "no worker of app idle mounted a network file system" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("folder", "reason"), [("file/x", "Not a directory"), ("share/x", "would hide it"), ("work", "belongs to an image")]
)
def test_a_directory_that_cannot_keep_recordings_is_refused(tmp_path, name, monkeypatch, folder, reason):
    monkeypatch.setenv("ATOLL_RECORD", str(tmp_path / folder))
    (tmp_path / "file").touch()
    app, share = atoll.App(), atoll.NetworkFileSystem.from_name(name, create_if_missing=True)

    @app.function(network_file_systems={tmp_path / "share": share}, image=atoll.Image.debian_slim().workdir(str(tmp_path / "work")))
    def pid():
        return os.getpid()

    with pytest.raises(InvalidError, match=f"cannot record to .*{reason}"), app.run():
        pid.remote()
