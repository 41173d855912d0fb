"""`with handle.mount(path)`, and `commit` and `reload` inside it."""

import errno
import io
import os
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from atoll import FileEntryType, _mounts
from atoll.exception import ExecutionError, InvalidError, NotFoundError, OutdatedFileWarning, VolumeConflictError
from clusters import REGIONS, wait_for
from storage import contents, paths, put, read

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]


@pytest.fixture
def point(tmp_path):
    return tmp_path / "mount point"


@pytest.fixture
def explicit_commits(monkeypatch):
    """Turns background commits off, so that changes stay staged however slow the machine is."""
    arguments = _mounts.Source.mount_arguments
    monkeypatch.setattr(_mounts.Source, "mount_arguments", lambda source: [*arguments(source), "--commit-every=0"])


def is_mounted(point):
    """Unlike `os.path.ismount`, this also sees a mount whose process has died."""
    return str(point).replace(" ", r"\040") in Path("/proc/self/mounts").read_text()


def test_a_network_file_system_needs_no_commit(regional, nfs, point):
    put(nfs, {"from-sdk": b"1"})
    with nfs.mount(point, region="eu-west-1") as directory:
        assert directory == str(point)
        subprocess.run(["cp", point / "from-sdk", point / "copy"], check=True)
        assert read(nfs, "copy") == b"1"
        (point / "link").symlink_to("copy")
        (point / "dangling").symlink_to("nowhere")
        os.mkfifo(point / "fifo")
    assert not point.exists()
    types = {entry.path: entry.type for entry in nfs.listdir("/")}
    assert (types["link"], types["dangling"], types["fifo"]) == (FileEntryType.SYMLINK, FileEntryType.SYMLINK, FileEntryType.FIFO)
    assert read(nfs, "link") == b"1"
    with pytest.raises(FileNotFoundError):
        read(nfs, "dangling")
    for name in ("link", "dangling", "fifo"):
        nfs.remove_file(name)
    assert paths(nfs) == ["copy", "from-sdk"]


def test_commit_publishes_staged_changes(regional, volume, point, explicit_commits):
    with volume.mount(point):
        (point / "a").write_bytes(b"1")
        with pytest.raises(RuntimeError, match=r"^cannot commit Volume '[\w-]+': it has no replica in mars"):
            volume.commit(wait="mars")
        assert paths(volume) == []
        receipt = volume.commit(message="--first one", wait="all")
        assert (receipt.changes, sorted(receipt.complete_regions)) == (1, sorted(REGIONS))
        assert (contents(volume), volume.history()[0].message) == ({"a": b"1"}, "--first one")
        again = volume.commit()
        assert (again.version, again.changes) == (receipt.version, 0)
        with open(point / "open", "wb", buffering=0) as file:
            file.write(b"so far")
            volume.commit()
            assert read(volume, "open") == b"so far"
        before = volume.history()[0]
        (point / "a").rename(point / "b")
    [change] = volume.diff(before, volume.history()[0])
    assert (change.kind, change.renamed_from, change.path) == ("renamed", "/a", "/b")


@pytest.mark.long
def test_the_block_commits_despite_an_exception_and_an_open_file(volume, point, explicit_commits):
    point.mkdir()
    with pytest.raises(KeyError), volume.mount(point):
        (point / "a").write_bytes(b"1")
        descriptor = os.open(point / "a", os.O_RDONLY)
        raise KeyError
    assert not is_mounted(point) and point.is_dir()
    assert contents(volume) == {"a": b"1"}
    # Closing it reports that the mount has gone.
    os.closerange(descriptor, descriptor + 1)


def test_reload_in_each_mode(regional, volume, point):
    put(volume, {"a": b"start"})
    with volume.mount(point):
        for options in [{}, {"mode": "local"}, {"mode": "strict"}, {"max_staleness": 0}, {"min_version": None}]:
            shown, content = (point / "a").read_bytes(), repr(options).encode()
            receipt = put(volume, {"a": content}, wait="all")
            assert (point / "a").read_bytes() == shown
            volume.reload(**({"min_version": receipt} if "min_version" in options else options))
            assert (point / "a").read_bytes() == content
        with pytest.raises(RuntimeError, match="no such version"):
            volume.reload(min_version=99)


def test_reload_protects_staged_changes_and_open_files(volume, point, explicit_commits):
    put(volume, {"a": b"old"})
    with volume.mount(point):
        (point / "staged").write_bytes(b"1")
        with pytest.raises(VolumeConflictError, match=r"commit\(\) first, or reload\(discard=True\)"):
            volume.reload()
        assert (point / "staged").exists()
        volume.reload(discard=True)
        assert os.listdir(point) == ["a"]

        put(volume, {"a": b"new"})
        with open(point / "a", "rb") as file:
            with pytest.raises(RuntimeError, match="there are open files preventing the operation: path a is open"):
                volume.reload(mode="strict")
            with pytest.warns(OutdatedFileWarning, match="1 open file stays .* until reopened: a$"):
                volume.reload()
            assert (file.read(), (point / "a").read_bytes()) == (b"old", b"new")
    assert paths(volume) == ["a"]


def test_the_last_commit_wins_and_the_loser_is_kept(volume, point, explicit_commits):
    put(volume, {"a": b"base", "removed": b"base"})
    with volume.mount(point):
        (point / "a").write_bytes(b"mine")
        put(volume, {"a": b"theirs"})
        with pytest.raises(VolumeConflictError, match="changed by others"):
            volume.commit(if_unchanged=True)
        assert (read(volume, "a"), volume.conflicts()) == (b"theirs", [])
        (point / "removed").write_bytes(b"back")
        volume.remove_file("removed")
        lost, revived = sorted(volume.commit().conflicts, key=lambda conflict: conflict.path)
    assert contents(volume) == {"a": b"mine", "removed": b"back"}
    assert (lost.path, lost.size, read(volume.at(lost.losing_version), lost.path)) == ("/a", 6, b"theirs")
    assert (revived.path, revived.losing_version) == ("/removed", None)
    assert set(volume.conflicts()) == {lost, revived}
    volume.resolve_conflict(revived)
    assert volume.conflicts() == [lost]
    volume.resolve_conflict(lost)
    assert volume.conflicts() == []
    with pytest.raises(NotFoundError):
        volume.resolve_conflict(lost.index)


def test_modes_and_links_survive_uploads_and_copies(volume, point, tmp_path):
    script = tmp_path / "script"
    script.write_bytes(b"1")
    script.chmod(0o750)
    with volume.batch_upload() as batch:
        batch.put_file(script, "d/kept")
        batch.put_file(script, "d/chosen", mode=0o600)
        batch.put_file(io.BytesIO(), "d/default")
        batch.put_file(io.BytesIO(), "merged/kept")
    with volume.mount(point):
        (point / "d/link").symlink_to("kept")
        volume.commit()
        volume.copy_files(["d/."], "merged", recursive=True)
        volume.reload()
        for folder in (point / "d", point / "merged"):
            assert [stat.S_IMODE((folder / name).stat().st_mode) for name in ("kept", "chosen", "default")] == [0o750, 0o600, 0o644]
            assert os.readlink(folder / "link") == "kept"


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_mount_options_merge(kind, point, request):
    handle = request.getfixturevalue(kind)
    part = handle.with_mount_options(sub_path="users/a b")
    with part.mount(point):
        (point / "a").write_bytes(b"1")
    assert contents(handle) == {"users/a b/a": b"1"}
    with part.with_mount_options(read_only=True).mount(point):
        assert os.listdir(point) == ["a"]
        with pytest.raises(OSError) as raised:
            (point / "b").write_bytes(b"")
        assert raised.value.errno == errno.EROFS
    with pytest.raises(NotADirectoryError):
        handle.with_mount_options(sub_path="users/a b/a").mount(point).__enter__()
    with pytest.raises(InvalidError):
        handle.with_mount_options(sub_path="../up")


def test_a_past_version_beside_the_latest(volume, tmp_path):
    past, latest = volume.at(put(volume, {"a": b"1"})), volume.read_only()
    with past.mount(tmp_path / "past"), latest.mount(tmp_path / "latest"):
        put(volume, {"a": b"2"})
        latest.reload()
        assert [(tmp_path / name / "a").read_bytes() for name in ("past", "latest")] == [b"1", b"2"]
        for call, text in [(past.reload, "fixed version 1"), (latest.commit, "mounted read-only"), (volume.commit, "mount it once")]:
            with pytest.raises(RuntimeError, match=text):
                call()


def test_refusals_leave_no_mount(volume, point, tmp_path, monkeypatch):
    (tmp_path / "file").touch()
    for bad in (tmp_path, tmp_path / "file", "", "a\0"):
        with pytest.raises(InvalidError, match="empty or missing directory"):
            volume.mount(bad).__enter__()
    with pytest.raises(InvalidError, match="unknown region 'mars'"):
        volume.mount(point, region="mars").__enter__()
    for call in (volume.commit, volume.reload):
        with pytest.raises(RuntimeError, match="not mounted here"):
            call()
    for bad in ({"mode": "fast"}, {"max_staleness": -1}, {"min_version": "new"}, {"mode": "local", "min_version": 1}):
        with pytest.raises(InvalidError):
            volume.reload(**bad)
    monkeypatch.setenv("ATOLL_BINARY", str(tmp_path / "missing"))
    with pytest.raises(ExecutionError, match="ATOLL_BINARY"):
        volume.mount(point).__enter__()
    assert not point.exists()


HOLDER = """
import os, sys, atoll
with atoll.Volume.from_id(sys.argv[1]).mount(sys.argv[2]):
    if os.fork() == 0:
        sys.exit()
    os.wait()
    print(os.listdir(sys.argv[2]), flush=True)
    sys.stdin.read()
"""


def test_a_mount_outlives_a_forked_child_but_not_its_killed_owner(volume, point, cluster):
    put(volume, {"a": b"1"})
    command = [sys.executable, "-c", HOLDER, volume.object_id, point]
    with subprocess.Popen(command, env=cluster.variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "['a']\n"
        assert is_mounted(point)
        holder.kill()
    wait_for(lambda: not is_mounted(point))
    assert contents(volume) == {"a": b"1"}
