"""A file of a volume that is removed or replaced while it is open has no name, and is private to its mount."""

import collections
import os
import random
import time

import pytest

import storage
from descriptors import assert_all, drop_pages, identify, opened_files, outcome, read_all
from mounts import HOME, MANUAL, files_in, repeating, scaled, sync

OLD = random.randbytes(150_000)


def replace(path, content):
    path.with_name("draft").write_bytes(content)
    path.with_name("draft").rename(path)


def paths_in_all_versions(volume):
    return {path for version in volume.versions() for path in storage.paths(volume.handle.at(version))}


def test_it_has_no_name(volume):
    volume.put({"directory/removed": OLD, "directory/replaced": OLD})
    point = volume.mount(*MANUAL)
    directory = point / "directory"
    (directory / "staged").write_bytes(OLD)
    with opened_files() as open_file:
        held = {name: open_file(directory / name, os.O_RDONLY) for name in ("removed", "replaced", "staged")}
        (directory / "removed").unlink()
        (directory / "staged").unlink()
        replace(directory / "replaced", b"new")
        assert (os.listdir(point), os.listdir(directory)) == (["directory"], ["replaced"])
        assert_all({name: os.fstat(descriptor).st_nlink for name, descriptor in held.items()}, 0)
        sync(point)
        assert volume.published() == {"directory/replaced": b"new"}

        (directory / "replaced").unlink()
        directory.rmdir()
        sync(point)
        assert os.listdir(point) == []
        assert_all({name: identify(read_all(descriptor), old=OLD) for name, descriptor in held.items()}, "old")
    assert paths_in_all_versions(volume) == {"directory", "directory/removed", "directory/replaced"}


def test_it_stays_readable_and_writable_across_a_commit_a_reload_and_a_failover(cluster, volume, faults):
    volume.put({"removed": OLD, "replaced": OLD})
    point, expected = volume.mount(*MANUAL), bytearray(OLD)
    (point / "staged").write_bytes(OLD)
    with faults.prepared_restart() as restart, opened_files() as open_file:
        held = {name: open_file(point / name, os.O_RDWR) for name in ("removed", "replaced", "staged")}
        (point / "removed").unlink()
        (point / "staged").unlink()
        replace(point / "replaced", b"new")

        def write_and_read(step):
            """Overwrites a range and extends the file. Each write is first read after the next step."""

            def use(descriptor):
                drop_pages(descriptor)
                found = identify(read_all(descriptor), expected=expected)
                os.pwrite(descriptor, step, offset)
                os.pwrite(descriptor, step, len(expected))
                os.fsync(descriptor)
                return found

            offset = random.randrange(len(OLD) - len(step))
            assert_all({(name, step): outcome(use, descriptor) for name, descriptor in held.items()}, "expected")
            expected[offset : offset + len(step)] = step
            expected.extend(step)

        write_and_read(b"after the removal")
        sync(point)
        write_and_read(b"after the commit")
        sync(point)
        volume.put({"foreign": b"foreign"})
        cluster.cli("volume", "reload", point)
        write_and_read(b"after the reload")
        restart()
        write_and_read(b"after the failover")
        sync(point)
        write_and_read(b"after the second commit")
        assert_all({name: os.fstat(descriptor).st_nlink for name, descriptor in held.items()}, 0)
    sync(point)
    assert files_in(point) == volume.published() == {"replaced": b"new", "foreign": b"foreign"}
    assert paths_in_all_versions(volume) == {"removed", "replaced", "foreign"}


def test_a_later_commit_of_its_name_wins(cluster, volume):
    names = ["removed", "replaced"]
    volume.put(dict.fromkeys(names, b"old"))
    point, other = volume.mount(*MANUAL), volume.mount(*MANUAL, region=HOME)
    with opened_files() as open_file:
        held = [open_file(point / name, os.O_RDONLY) for name in names]
        (point / "removed").unlink()
        replace(point / "replaced", b"earlier")
        sync(point)
        for name in names:
            (other / name).write_bytes(b"later")
        sync(other)
        assert volume.published() == dict.fromkeys(names, b"later")
        cluster.cli("volume", "reload", point)
        assert [read_all(descriptor) for descriptor in held] == [b"old", b"old"]
    sync(point)
    assert files_in(point) == volume.published() == dict.fromkeys(names, b"later")


@pytest.mark.parametrize("change", [pytest.param("renamed-over", marks=pytest.mark.long), "removed"])
def test_an_open_that_races_with_its_removal_never_fails_with_estale(volume, change):
    path, results = volume.mount() / "file", [collections.Counter() for _ in range(3)]
    path.write_bytes(b"content")

    def use(flags):
        with opened_files() as open_file:
            descriptor = open_file(path, flags)
            os.fstat(descriptor)
            os.pread(descriptor, 100, 0)
        return "ok"

    def opener(counter, flags):
        return lambda: counter.update([outcome(use, flags)])

    with repeating(*map(opener, results, (os.O_RDONLY, os.O_RDONLY | os.O_CREAT, os.O_RDWR | os.O_CREAT))):
        deadline = time.monotonic() + scaled(quick=1, long=10)
        while time.monotonic() < deadline:
            replace(path, b"content")
            if change == "removed":
                path.unlink()
    if change == "removed":
        del results[0]["ENOENT"]
    assert set(sum(results, collections.Counter())) == {"ok"}, results


def test_unmount_warns_of_a_write_error_that_only_close_has_returned(cluster, create):
    share = create("nfs")
    point, other = share.mount(), share.mount()
    file = os.open(point / "file", os.O_WRONLY | os.O_CREAT)
    os.write(file, b"lost")
    (other / "file").unlink()
    with pytest.raises(OSError):
        os.close(file)
    assert "warning: a write failed" in cluster.cli("unmount", point).stderr
