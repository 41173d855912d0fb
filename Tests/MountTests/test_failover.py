"""After its node restarts, a volume's mount has exactly the view and the staged changes that it had, or it reports their loss."""

import errno
import os
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from clusters import wait_for
from mounts import HOME, LOCAL, MANUAL, MIB, THIRD, files_in, sync


def view(point):
    """The attributes and the content of everything in a mount, read past the kernel's caches."""
    found = {}
    for path in [point, *point.rglob("*")]:
        if path.is_file() and not path.is_symlink():
            with open(path, "rb", 0) as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                content = file.read()
        else:
            content = os.readlink(path) if path.is_symlink() else None
        status = path.lstat()
        fields = ("st_ino", "st_mode", "st_nlink", "st_size", "st_mtime_ns", "st_ctime_ns")
        found[str(path.relative_to(point))] = {"content": content, **{field: getattr(status, field) for field in fields}}
    return found


def test_a_failover_keeps_content_inode_numbers_and_times(volume, faults):
    volume.put({name: name.encode() for name in ("kept", "patched", "truncated", "renamed", "removed")})
    point = volume.mount(*MANUAL, "--attribute-cache", 0)
    (point / "committed").write_bytes(b"committed")
    sync(point)
    volume.put({"kept": b"another host's", "foreign": b"another host's"})

    (point / "directory").mkdir()
    (point / "directory/new").write_bytes(random.randbytes(200_000))
    (point / "directory/new").chmod(0o600)
    os.link(point / "directory/new", point / "link")
    (point / "symlink").symlink_to("nowhere")
    with open(point / "patched", "r+b") as file:
        file.write(b"P")
    os.truncate(point / "truncated", 3)
    (point / "renamed").rename(point / "directory/renamed")
    (point / "removed").unlink()
    # A burst of changes, which the mount queues.
    for number in range(50):
        (point / f"directory/small{number}").write_bytes(b"%d" % number)
    before = view(point)

    faults.restart_node()
    # This change cannot complete without the new session.
    with open(point / "committed", "ab") as file:
        file.write(b" again")
    after = view(point)
    assert after.pop("committed")["st_ino"] == before.pop("committed")["st_ino"]
    assert after == before

    sync(point)
    assert volume.published() == {**files_in(point), "kept": b"another host's", "foreign": b"another host's"}
    assert volume.handle.conflicts() == []


def test_a_failover_keeps_unflushed_writes(filesystem, faults):
    point = filesystem.mount()
    with faults.prepared_restart() as restart, open(point / "log", "w+b", 0) as log:
        log.write(b"synced ")
        os.fsync(log)
        log.write(b"unflushed ")
        restart()
        log.write(b"later")
        assert os.pread(log.fileno(), 100, 0) == b"synced unflushed later"
    sync(point)
    assert filesystem.published() == {"log": b"synced unflushed later"}


@pytest.mark.long
def test_a_failover_keeps_changes_that_follow_a_copy_into_an_open_file(volume, faults):
    config = random.randbytes(24_000)
    volume.put({"config": config})
    point = volume.mount("--commit-every", 3)
    with faults.prepared_restart() as restart, open(point / "log", "wb", 0) as log:
        with open(point / "config", "rb") as source:
            assert os.copy_file_range(source.fileno(), log.fileno(), MIB) == len(config)
        (point / "started").touch()
        wait_for(lambda: "started" in volume.published())
        with open(point / "result", "wb", 0) as result:
            result.write(b"result")
            os.fsync(result)
        restart()
        log.write(b"end")
    sync(point)
    assert volume.published() == {"config": config, "started": b"", "result": b"result", "log": config + b"end"}


def test_a_failover_does_not_mix_the_writes_of_two_hosts(create, faults):
    volume = create("volume", "--keep-versions", 3)
    volume.put({"file": b"old-old-old"})
    point = volume.mount(*MANUAL)
    volume.put({"file": b"BBB-BBB-BBB-BBB"})
    # Enough commits for the mount's snapshot to exceed the retention.
    for number in range(4):
        (point / "output").write_bytes(b"%d" % number)
        sync(point)
    with open(point / "file", "r+b", 0) as file:
        os.pwrite(file.fileno(), b"AAA", 4)

    faults.restart_node()
    sync(point)
    assert files_in(point) == volume.published() == {"file": b"old-AAA-old", "output": b"3"}
    assert [conflict.path for conflict in volume.handle.conflicts()] == ["/file"]


def test_an_open_file_keeps_its_content_after_a_reload_and_a_failover(cluster, create, faults):
    volume, size = create("volume", "--keep-versions", 1), 8 * MIB
    volume.put({"large": b"o" * size, "small": b"old", "removed": b"removed" * 20_000})
    point = volume.mount(*MANUAL)
    with open(point / "large", "rb", 0) as large, open(point / "small", "rb", 0) as small, open(point / "removed", "rb", 0) as removed:
        volume.handle.remove_file("removed")
        volume.put({"large": b"n" * size, "small": b"newer"})
        cluster.cli("volume", "reload", point)
        faults.restart_node()
        content = large.read()
        assert (len(content), content.count(b"o")) == (size, size)
        assert small.read() == b"old"
        assert removed.read() == b"removed" * 20_000
        assert files_in(point) == {"large": b"n" * size, "small": b"newer"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("trigger", ["command", "sync", "background"])
def test_a_commit_whose_reply_is_lost_is_published_once(cluster, volume, faults, trigger):
    first = volume.put({"data": b"data"})
    point = volume.mount("--commit-every", 2 if trigger == "background" else 0)
    for region in (HOME, THIRD):
        faults.slow(LOCAL, region, 1500)
    (point / "data").rename(point / "aside")
    with ThreadPoolExecutor(1) as pool:
        commits = {"command": lambda: cluster.cli("volume", "commit", point), "sync": lambda: sync(point), "background": lambda: None}
        commit = pool.submit(commits[trigger])
        wait_for(lambda: volume.versions()[-1] > first)
        faults.restart_node()
        commit.result()
    sync(point)
    assert volume.versions()[-1] == first + 1
    assert volume.published() == {"aside": b"data"}

    # Replayed on the old version, this would cancel the first rename and leave nothing to commit.
    (point / "aside").rename(point / "data")
    sync(point)
    assert volume.versions()[-1] == first + 2
    assert files_in(point) == volume.published() == {"data": b"data"}
    assert volume.handle.conflicts() == []


def test_changes_fail_until_a_loss_is_reported(volume, faults):
    first = volume.put({"kept": b"kept"})
    point, block = volume.mount(*MANUAL, "--spool-size", 0), random.randbytes(MIB)
    (point / "early").write_bytes(b"lost")
    # More than the 128 MiB that the journal holds in memory.
    with open(point / "large", "wb") as file:
        for _ in range(136):
            file.write(block)
    (point / "late").write_bytes(b"lost")

    faults.restart_node()
    for change in ((point / "directory").mkdir, (point / "new").touch, (point / "kept").unlink, lambda: sync(point)):
        with pytest.raises(OSError) as raised:
            change()
        assert raised.value.errno == errno.EIO
    assert volume.versions()[-1] == first

    (point / "after").write_bytes(b"after")
    sync(point)
    assert volume.versions()[-1] == first + 1
    assert files_in(point) == volume.published() == {"kept": b"kept", "after": b"after"}


@pytest.mark.long
def test_a_reader_of_lost_changes_never_gets_other_content(volume, faults):
    sizes = {"small": 20_000, "large": MIB}
    volume.put({name: b"c" * size for name, size in sizes.items()})
    point = volume.mount(*MANUAL, "--spool-size", 0)
    for name, size in sizes.items():
        (point / name).write_bytes(b"s" * 2 * size)
    # More than the 128 MiB that the journal holds in memory.
    (point / "filler").write_bytes(random.randbytes(MIB) * 136)
    with open(point / "small", "rb", 0) as small, open(point / "large", "rb", 0) as large:
        faults.restart_node()
        with pytest.raises(OSError):
            sync(point)
        volume.cluster.cli("volume", "reload", point)
        for name, reader in (("small", small), ("large", large)):
            assert (point / name).read_bytes() == b"c" * sizes[name]
            try:
                content = reader.read()
            except OSError as error:
                assert error.errno == errno.EIO
            else:
                assert (set(content), len(content)) == (set(b"s"), 2 * sizes[name])
