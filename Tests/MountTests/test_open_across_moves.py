"""Descriptors, mappings and locks of a volume's mount, when a reload or a follower's move brings in another host's changes."""

import contextlib
import itertools
import json
import mmap
import os
import random
import shutil
import sqlite3
import subprocess

import pytest

import atoll
from clusters import wait_for
from descriptors import READ_CALLS, Locker, assert_all, drop_pages, flags_for, identify, opened_files, outcome, read_all, read_mapping
from mounts import HOME, MANUAL, files_in, prepared, run, sync

OLD = random.randbytes(150_000)
NEW = {"larger": random.randbytes(300_001), "smaller": random.randbytes(5_000), "same-size": random.randbytes(len(OLD))}
FOLLOW = ("--follow",)


class Hosts:
    """Two mounts of a volume that starts with `files`. The test changes `other`, and observes `point`."""

    def __init__(self, volume, files, *options):
        self.volume, self.follows = volume, options == FOLLOW
        self.other = volume.mount(*MANUAL, region=HOME)
        for name, content in files.items():
            (self.other / name).parent.mkdir(exist_ok=True)
            (self.other / name).write_bytes(content)
            os.setxattr(self.other / name, "user.age", b"old")
        sync(self.other)
        self.point = volume.mount(*(options if self.follows else MANUAL + options), region=HOME)

    def move(self):
        """Commits the changes of `other`, and moves `point` to them."""
        sync(self.other)
        if self.follows:
            expected = files_in(self.other)
            wait_for(lambda: outcome(files_in, self.point) == expected)
        else:
            self.volume.cluster.cli("volume", "reload", self.point)


@pytest.mark.parametrize(
    ("options", "access"),
    [
        pytest.param((), os.O_RDONLY, id="reload-read-only", marks=pytest.mark.long),
        pytest.param((), os.O_RDWR, id="reload-read-write"),
        pytest.param((), os.O_PATH, id="reload-path", marks=pytest.mark.long),
        pytest.param(FOLLOW, os.O_RDONLY, id="follower-read-only", marks=pytest.mark.long),
        pytest.param(FOLLOW, os.O_PATH, id="follower-path"),
    ],
)
def test_an_open_file_keeps_its_content_size_and_attributes(volume, options, access):
    new = {**NEW, "replaced": b"another file"}
    names = [*new, "removed"]
    hosts = Hosts(volume, dict.fromkeys(names, OLD), *options)
    point, other = hosts.point, hosts.other
    with opened_files() as open_file, contextlib.ExitStack() as stack:

        def map_file(descriptor):
            return stack.enter_context(mmap.mmap(descriptor, 0, prot=mmap.PROT_READ))

        cases = list(itertools.product(names, [*READ_CALLS, "mmap"]))
        held = {(name, call): open_file(point / name, access | flags_for(call)) for name, call in cases}
        mappings = {} if access == os.O_PATH else {name: map_file(held[name, "mmap"]) for name in names}
        for name in ("replaced", "removed"):
            (other / name).unlink()
        for name, content in new.items():
            (other / name).write_bytes(content)
            os.setxattr(other / name, "user.age", b"new")
        hosts.move()

        def assert_new_opens_see_the_new_version():
            assert not (point / "removed").exists()
            assert_all({name: identify((point / name).read_bytes(), new=content) for name, content in new.items()}, "new")
            assert_all({name: os.getxattr(point / name, "user.age") for name in new}, b"new")

        def observe(name, call):
            descriptor = held[name, call]
            if access == os.O_PATH:
                descriptor = open_file(f"/proc/self/fd/{descriptor}", os.O_RDONLY | flags_for(call))
            drop_pages(descriptor)
            if call == "mmap":
                content = read_mapping(mappings[name] if mappings else map_file(descriptor))
            else:
                content = read_all(descriptor, call, (other if hosts.follows else point) / "copy")
            return identify(content, old=OLD, **NEW), os.fstat(descriptor).st_size, outcome(os.getxattr, descriptor, "user.age")

        assert_new_opens_see_the_new_version()
        assert_all({case: outcome(observe, *case) for case in cases}, ("old", len(OLD), b"old"))
        assert_new_opens_see_the_new_version()


@pytest.mark.parametrize("options", [(), FOLLOW], ids=["reload", "follower"])
def test_a_reader_sees_appends_until_the_file_is_rewritten(volume, options):
    """The log starts inline, gains chunks, and ends inside a page each time. The kernel has that page cached."""
    content = OLD[:100]
    hosts = Hosts(volume, {"log": content}, *options)
    with opened_files() as open_file:
        held = {call: open_file(hosts.point / "log", os.O_RDONLY | flags_for(call)) for call in READ_CALLS}
        inode = os.fstat(held["read"]).st_ino

        def assert_content():
            copy = hosts.other / "copy"
            assert_all({call: identify(read_all(descriptor, call, copy), log=content) for call, descriptor in held.items()}, "log")
            assert os.fstat(held["read"]).st_size == len(content)

        for size in (3_000, 9_000, len(OLD)):
            assert_content()
            with open(hosts.other / "log", "ab") as log:
                log.write(OLD[len(content) : size])
            content = OLD[:size]
            hosts.move()
        assert_content()
        # `tail -F` starts again if the name has another inode number.
        assert (hosts.point / "log").stat().st_ino == inode

        with open(hosts.other / "log", "r+b") as log:
            log.seek(len(OLD) - 1)
            log.write(bytes([OLD[-1] ^ 1]) + b"longer, with one byte changed")
        hosts.move()
        drop_pages(held["read"])
        assert_content()
        assert json.loads(volume.cluster.cli("volume", "status", hosts.point, "--json").stdout)["outdated_files"] == ["log"]


def test_a_reload_names_the_open_files_that_stay_old(cluster, volume):
    changed = ["old/removed", "replaced", *(f"rewritten-{number:02}" for number in range(20))]
    hosts = Hosts(volume, dict.fromkeys([*changed, "closed", "grown", "same"], b"old"))
    with opened_files() as open_file:
        for name in [*changed, "grown", "same"]:
            open_file(hosts.point / name, os.O_RDONLY)
        shutil.rmtree(hosts.other / "old")
        (hosts.other / "replaced").unlink()
        (hosts.other / "replaced").write_bytes(b"old and more")
        for name in [*changed[2:], "closed"]:
            (hosts.other / name).write_bytes(b"new")
        with open(hosts.other / "grown", "ab") as file:
            file.write(b" and more")
        sync(hosts.other)
        with open(hosts.point / "closed", "rb"):
            assert "23 open files stay on an earlier version" in cluster.cli("volume", "reload", hosts.point).stdout
        listed = "".join(f"  {name}\n" for name in changed[:20])
        assert f"until reopened:\n{listed}  and 2 more\n" in cluster.cli("volume", "reload", hosts.point).stdout
        reply = json.loads(cluster.cli("volume", "reload", hosts.point, "--json").stdout)
        assert (reply["outdated_files"], reply["outdated_file_count"]) == (changed[:20], 22)
        with pytest.warns(atoll.exception.OutdatedFileWarning, match="22 open files .*: old/removed, replaced, .* and 2 more") as caught:
            atoll.VolumeMount(hosts.point).reload()
        assert caught[0].filename == __file__
    assert "earlier version" not in cluster.cli("volume", "reload", hosts.point).stdout


def test_a_read_write_descriptor_of_a_changed_file_cannot_write(volume):
    hosts = Hosts(volume, dict.fromkeys([*NEW, "unchanged"], OLD))
    with opened_files() as open_file:
        cases = itertools.product(NEW, (0, os.O_APPEND))
        stale = {(name, flags): open_file(hosts.point / name, os.O_RDWR | flags) for name, flags in cases}
        unchanged = open_file(hosts.point / "unchanged", os.O_RDWR)
        for name, content in NEW.items():
            (hosts.other / name).write_bytes(content)
        hosts.move()
        assert_all({case: outcome(os.write, descriptor, b"refused") for case, descriptor in stale.items()}, "ESTALE")
        assert_all({case: outcome(os.ftruncate, descriptor, 1) for case, descriptor in stale.items()}, "ESTALE")
        os.write(unchanged, b"mine")
    sync(hosts.point)
    assert volume.published() == {**NEW, "unchanged": b"mine" + OLD[4:]}


def test_a_commit_names_the_file_whose_mapped_stores_were_dropped(cluster, volume):
    hosts = Hosts(volume, {"mapped": OLD})
    with (
        prepared(cluster, f"volume reload {hosts.point}") as reload,
        opened_files() as open_file,
        mmap.mmap(open_file(hosts.point / "mapped", os.O_RDWR), 0) as mapping,
    ):
        (hosts.other / "mapped").write_bytes(NEW["larger"])
        sync(hosts.other)
        reload()
        mapping[:4] = b"mine"
    result = cluster.cli("volume", "commit", hosts.point, check=False)
    assert result.returncode == 1 and "/mapped" in result.stderr, result
    assert volume.published() == {"mapped": NEW["larger"]}


def test_a_sync_that_merges_directories_returns(cluster, volume):
    """The kernel holds the root's lock during its fsync, and would need that lock to invalidate the name `old`."""
    hosts = Hosts(volume, {"old/file": OLD})
    point, process = volume.mount_in_foreground(*MANUAL, region=HOME)
    assert files_in(point) == {"old/file": OLD}
    (hosts.other / "old").rename(hosts.other / "new")
    sync(hosts.other)
    (point / "new").mkdir()
    (point / "new/mine").write_bytes(b"mine")
    with subprocess.Popen(["sync", point]) as syncing:
        try:
            assert syncing.wait(30) == 0
        except subprocess.TimeoutExpired:
            # This aborts the connection, which ends the call.
            run("umount", "--force", "--lazy", point)
            process.kill()
            raise
    assert volume.published() == {"new/file": OLD, "new/mine": b"mine"}
    assert files_in(point) == {"old/file": OLD, "new/mine": b"mine"}
    cluster.cli("volume", "reload", point)
    assert files_in(point) == {"new/file": OLD, "new/mine": b"mine"}


def test_a_write_only_descriptor_continues_on_the_new_version(volume):
    names = {f"{mode}/{change}": change for mode in ("append", "overwrite") for change in NEW}
    hosts = Hosts(volume, dict.fromkeys(names, OLD))
    with opened_files() as open_file:
        held = {name: open_file(hosts.point / name, os.O_WRONLY | (os.O_APPEND if "append" in name else 0)) for name in names}
        for name, change in names.items():
            (hosts.other / name).write_bytes(NEW[change])
        hosts.move()
        for descriptor in held.values():
            os.write(descriptor, b"first")
            os.write(descriptor, b"second")
        sync(hosts.point)
        expected = {
            name: NEW[change] + b"firstsecond" if "append" in name else b"firstsecond" + NEW[change][11:] for name, change in names.items()
        }
        for files in (volume.published(), files_in(hosts.point)):
            assert_all({name: identify(files[name], expected=expected[name]) for name in names}, "expected")
    assert volume.handle.conflicts() == []


@pytest.mark.long
def test_a_log_that_stays_open_keeps_the_lines_of_both_hosts(cluster, volume):
    hosts, lines = Hosts(volume, {"log": b""}), []
    with opened_files() as open_file:
        log = open_file(hosts.point / "log", os.O_WRONLY | os.O_APPEND)
        for turn in range(3):
            lines += [b"this host, turn %d\n" % turn, b"other host, turn %d\n" % turn]
            os.write(log, lines[-2])
            sync(hosts.point)
            cluster.cli("volume", "reload", hosts.other)
            with open(hosts.other / "log", "ab") as file:
                file.write(lines[-1])
            hosts.move()
    assert volume.published()["log"].splitlines(keepends=True) == lines
    assert volume.handle.conflicts() == []


@pytest.mark.long
@pytest.mark.parametrize("options", [(), pytest.param(FOLLOW, marks=pytest.mark.long)], ids=["reload", "follower"])
def test_a_removed_directory_keeps_its_entries_for_a_descriptor(volume, options):
    old = {"looked-up": b"small", "untouched": OLD}
    hosts = Hosts(volume, {f"{directory}/{name}": old[name] for directory in ("removed", "recreated") for name in old}, *options)
    with opened_files() as open_file:
        held = {name: open_file(hosts.point / name, os.O_RDONLY | os.O_DIRECTORY) for name in ("removed", "recreated")}
        for name in held:
            (hosts.point / name / "looked-up").stat()
            shutil.rmtree(hosts.other / name)
        (hosts.other / "recreated").mkdir()
        (hosts.other / "recreated/new").write_bytes(b"new")
        hosts.move()
        assert files_in(hosts.point) == {"recreated/new": b"new"}

        def entries(directory):
            return {
                name: identify(read_all(open_file(name, os.O_RDONLY, dir_fd=directory)), old=old.get(name))
                for name in os.listdir(directory)
            }

        assert_all({name: outcome(entries, directory) for name, directory in held.items()}, dict.fromkeys(old, "old"))


@pytest.mark.parametrize("options", [(), ("--local-locks",), FOLLOW], ids=["default", "local-locks", "follower"])
@pytest.mark.long(options=[("--local-locks",), FOLLOW])
def test_a_lock_excludes_a_second_program_after_the_file_changed(volume, options):
    # flock(1) opens its file read-only.
    locks = {"flock-read-only": ("flock", os.O_RDONLY)}
    if options != FOLLOW:
        locks |= {"flock": ("flock", os.O_RDWR), "fcntl": ("fcntl", os.O_RDWR)}
        locks |= {"fcntl-read-only": ("fcntl", os.O_RDONLY), "fcntl-write-only": ("fcntl", os.O_WRONLY)}
    hosts = Hosts(volume, dict.fromkeys(locks, b"1\n"), *options)
    with contextlib.ExitStack() as stack:
        holders = {name: stack.enter_context(Locker(hosts.point / name, *lock)) for name, lock in locks.items()}
        assert_all({name: holder("try") for name, holder in holders.items()}, "ok")
        for name in locks:
            (hosts.other / name).write_bytes(b"22\n")
        hosts.move()
        access = os.O_RDONLY if options == FOLLOW else os.O_RDWR
        rivals = {name: stack.enter_context(Locker(hosts.point / name, kind, access)) for name, (kind, _) in locks.items()}
        assert_all({name: rival("try") for name, rival in rivals.items()}, "EAGAIN")
        for name, holder in holders.items():
            rivals[name].send("wait")
            holder.process.kill()
        assert_all({name: rival.reply() for name, rival in rivals.items()}, "ok")


def test_local_locks_report_the_holder_and_a_deadlock_after_the_file_changed(volume):
    hosts = Hosts(volume, {"lock": b"1\n"}, "--local-locks")
    with Locker(hosts.point / "lock", "fcntl", os.O_RDONLY) as first:
        assert first("try", 0) == "ok"
        (hosts.other / "lock").write_bytes(b"22\n")
        hosts.move()
        with Locker(hosts.point / "lock", "fcntl") as second:
            assert second("try", 1) == "ok"
            assert (second("holder", 0), first("holder", 1)) == (str(first.process.pid), str(second.process.pid))
            first.send("wait", 1)
            second.send("wait", 0)
            assert {first.reply(), second.reply()} == {"ok", "EDEADLK"}


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_an_old_sqlite_connection_cannot_damage_the_new_version(volume, mode):
    def rows(path):
        with contextlib.closing(sqlite3.connect(path)) as connection:
            return connection.execute("select count(*) from rows").fetchone()[0]

    def run(path, script):
        with contextlib.closing(sqlite3.connect(path)) as connection:
            connection.executescript(script)

    hosts = Hosts(volume, {})
    run(hosts.other / "db", f"pragma journal_mode={mode}; create table rows(value); insert into rows values (0)")
    hosts.move()
    with contextlib.closing(sqlite3.connect(hosts.point / "db", isolation_level=None, timeout=0)) as old:
        old.execute("select * from rows").fetchall()
        run(hosts.other / "db", "insert into rows values (randomblob(50000)), (2)")
        volume.cluster.cli("volume", "commit", hosts.point)
        hosts.move()
        with pytest.raises(sqlite3.OperationalError):
            old.execute("insert into rows values (3)")
    assert rows(hosts.point / "db") == 3
