"""`--reload-every`: a writable mount keeps itself current, and loses nothing by it."""

import errno
import itertools
import os
import tempfile
import time

import pytest

from clusters import wait_for
from mounts import EVERY_SECOND, HOME, LOCAL, MANUAL, assert_refused, repeating, sync
from recoveries import conflicts, write_synced

RELOADING = ("--reload-every", 1)


def shows(path, content):
    return lambda: path.exists() and path.read_bytes() == content


def await_attempts(volume):
    """Returns when a new mount has reloaded twice, so that every other mount has had its turn."""
    witness = volume.mount(*RELOADING, region=HOME)
    for content in (b"1", b"2"):
        volume.put({"tick": content})
        wait_for(shows(witness / "tick", content))


@pytest.mark.long
def test_only_a_mount_with_the_option_and_nothing_staged_reloads(volume):
    volume.put({"config": b"old"})
    plain, idle, staging = volume.mount(), volume.mount(*RELOADING), volume.mount(*RELOADING, *MANUAL)
    (staging / "staged").write_bytes(b"staged")
    with open(idle / "config", "rb") as reader:
        volume.put({"config": b"new"})
        wait_for(shows(idle / "config", b"new"))
        assert reader.read() == b"old"
    await_attempts(volume)
    assert (plain / "config").read_bytes() == (staging / "config").read_bytes() == b"old"
    assert "staged" not in volume.published()
    sync(staging)
    wait_for(shows(staging / "config", b"new"))
    wait_for(shows(idle / "staged", b"staged"))


@pytest.mark.long
def test_a_mount_that_never_stops_writing_reloads(volume):
    point, numbers = volume.mount(*RELOADING, *EVERY_SECOND), itertools.count()

    def write():
        number = next(numbers)
        with open(point / f"own-{number % 50}", "wb", 0) as file:
            file.write(b"first half, ")
            time.sleep(0.005)
            file.write(b"second half")

    with repeating(write, write):
        for content in (b"1", b"2", b"3"):
            volume.put({"other": content})
            wait_for(shows(point / "other", content), 30)
    sync(point)
    for version in volume.versions():
        assert {content for name, content in volume.published(version).items() if name != "other"} <= {b"first half, second half"}
    assert not conflicts(volume)


@pytest.mark.long
def test_open_files_go_on_across_reloads(volume):
    point = volume.mount(*RELOADING, *EVERY_SECOND)
    with open(point / "log", "w+b", 0) as log, tempfile.TemporaryFile(dir=point, buffering=0) as removed:
        for content in (b"1", b"2"):
            for file in (log, removed):
                file.write(content)
                os.fsync(file)
            volume.put({"other": content})
            wait_for(shows(point / "other", content), 30)
        assert os.pread(log.fileno(), 9, 0) == os.pread(removed.fileno(), 9, 0) == b"12"
    assert volume.published() == {"log": b"12", "other": b"2"}


@pytest.mark.parametrize("change", ["replace", "remove"])
@pytest.mark.long
def test_a_changed_file_that_is_open_for_writing_holds_the_reload_back(volume, change, capfd):
    volume.put({"db": b"old"})
    point, _ = volume.mount_in_foreground(*RELOADING)
    with open(point / "db", "r+b", 0) as file:
        volume.put({"db": b"new"}) if change == "replace" else volume.handle.remove_file("db")
        volume.put({"other": b""})
        wait_for(lambda: "db is open for writing, and another client has changed it" in capfd.readouterr().err)
        assert not (point / "other").exists()
        file.write(b"own")
        os.fsync(file)
    wait_for((point / "other").exists)
    assert (point / "db").read_bytes() == b"own" and conflicts(volume)


def test_a_mount_whose_changes_were_set_aside_stays_fenced(cluster, volume, capfd):
    point, _ = volume.mount_in_foreground(*RELOADING, *MANUAL)
    write_synced(point / "data", b"former")
    successor = volume.mount("--exclusive", region=HOME)
    with pytest.raises(OSError):
        sync(point)
    cluster.cli("unmount", successor)
    volume.put({"other": b""})
    wait_for(lambda: "cannot reload yet: this session's changes have been set aside" in capfd.readouterr().err)
    with pytest.raises(OSError) as refusal:
        write_synced(point / "more", b"")
    assert refusal.value.errno == errno.EROFS


@pytest.mark.long
def test_a_new_log_that_stays_empty_does_not_prevent_a_reload(volume):
    point = volume.mount(*RELOADING, *EVERY_SECOND)
    with open(point / "log", "ab"):
        volume.put({"other": b""})
        wait_for((point / "other").exists, 60)
    assert volume.published() == {"log": b"", "other": b""}


@pytest.mark.long
def test_logs_that_are_never_synced_delay_a_reload_but_do_not_prevent_it(volume):
    point = volume.mount(*RELOADING, *EVERY_SECOND)

    def appending(file):
        return lambda: (file.write(b"line\n"), time.sleep(0.05))

    with open(point / "first", "ab", 0) as first, repeating(appending(first)):
        await_attempts(volume)
        with open(point / "second", "ab", 0) as second, repeating(appending(second)):
            volume.put({"other": b""})
            wait_for((point / "other").exists, 120)
    assert not conflicts(volume)


@pytest.mark.long
def test_a_mount_that_is_cut_off_serves_and_catches_up(volume, faults):
    point = volume.mount(*RELOADING, *MANUAL)
    (point / "staged").write_bytes(b"")
    volume.put({"before": b""})
    faults.isolate(LOCAL)
    # The mount is now behind, and has nothing staged.
    (point / "staged").unlink()
    volume.handle.remove_file("before")
    with volume.handle.batch_upload() as batch:
        batch.put_file(__file__, "meanwhile")
    assert os.listdir(point) in ([], ["before"])
    faults.clear()
    wait_for(lambda: os.listdir(point) == ["meanwhile"])


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (("nfs/x", *RELOADING), "--reload-every is for volumes"),
        (("volume/x", *RELOADING, "--read-only"), "use --follow"),
        (("volume/x@1", *RELOADING), "is for writable mounts"),
        (("volume/x", *RELOADING, "--exclusive"), "always current"),
        (("volume/x", "--reload-every", 3601), "0 to 3600 seconds"),
    ],
)
def test_the_option_is_refused_where_it_cannot_apply(cluster, tmp_path, arguments, reason):
    assert_refused(cluster.cli("mount", *arguments, tmp_path, check=False), reason)
