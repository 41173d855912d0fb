"""On a network file system, an open or a lock yields the true size and content for every system call, and locks outlast restarts."""

import contextlib
import fcntl
import itertools
import mmap
import os
import random

import pytest

from clusters import wait_for
from descriptors import PAGE, READ_CALLS, Locker, assert_all, drop_pages, flags_for, identify, opened_files, outcome, read_all
from mounts import HOME, HOME_NODE, LOCAL, LOCAL_NODE, THIRD

# Whole pages, as O_DIRECT appends require.
OLD = random.randbytes(10 * PAGE)
NEW = {"larger": random.randbytes(50 * PAGE), "smaller": random.randbytes(2 * PAGE)}
LOCKS = {"flock": fcntl.flock, "fcntl": fcntl.lockf}
TRIGGERS = ["open", "flock", pytest.param("fcntl", marks=pytest.mark.long)]
# The flags of `open` and of `pwritev2`.
APPENDS = {"O_APPEND": (os.O_APPEND, 0), "O_APPEND+O_DIRECT": (os.O_APPEND | os.O_DIRECT, 0), "RWF_APPEND": (0, os.RWF_APPEND)}
# Linux 6.9 and later.
RWF_NOAPPEND = 0x20


@pytest.fixture
def share(create):
    return create("nfs")


@pytest.fixture
def point(share):
    """Its cached attributes do not expire during a test."""
    return share.mount("--attribute-cache", 600, region=HOME)


@pytest.fixture
def other(share):
    return share.mount(region=HOME)


@contextlib.contextmanager
def changed_by(other, path, content, flags, trigger):
    """Yields a descriptor that was opened or locked after `other` wrote `content`. Until then the kernel had OLD and its size cached."""
    (other / path.name).write_bytes(OLD)
    assert (path.read_bytes() == OLD, path.stat().st_size) == (True, len(OLD))
    with opened_files() as open_file:
        descriptor = None if trigger == "open" else open_file(path, flags)
        (other / path.name).write_bytes(content)
        if descriptor is None:
            descriptor = open_file(path, flags)
        else:
            LOCKS[trigger](descriptor, fcntl.LOCK_SH if flags & os.O_ACCMODE == os.O_RDONLY else fcntl.LOCK_EX)
        yield descriptor


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("trigger", TRIGGERS)
def test_every_read_call_gets_the_true_content(point, other, trigger):
    results = {}
    for call, change in itertools.product(READ_CALLS, NEW):
        content = NEW[change] + b"partial page"
        with changed_by(other, point / f"{call}-{change}", content, os.O_RDONLY | flags_for(call), trigger) as descriptor:
            results[call, change] = identify(outcome(read_all, descriptor, call, point / "copy"), new=content, old=OLD)
    assert_all(results, "new")


@pytest.mark.parametrize("access", [os.O_WRONLY, os.O_RDWR], ids=["write-only", "read-write"])
@pytest.mark.parametrize("trigger", TRIGGERS)
@pytest.mark.long(trigger="open", access=os.O_RDWR)
@pytest.mark.long(trigger="flock", access=os.O_WRONLY)
def test_every_append_lands_at_the_true_end(point, other, trigger, access):
    results = {}
    with mmap.mmap(-1, PAGE) as block:
        block[:] = random.randbytes(PAGE)
        for (form, (open_flags, write_flags)), change in itertools.product(APPENDS.items(), NEW):
            name = f"{form}-{change}"
            with changed_by(other, point / name, NEW[change], access | open_flags, trigger) as descriptor:
                assert os.pwritev(descriptor, [block], 0, write_flags) == PAGE
            for host, mount in (("this host", point), ("other host", other)):
                results[name, host] = identify((mount / name).read_bytes(), appended=NEW[change] + block[:])
    assert_all(results, "appended")


def test_rwf_noappend_writes_at_its_offset(point, other, tmp_path):
    with open(tmp_path / "probe", "ab") as probe:
        if outcome(os.pwritev, probe.fileno(), [b"x"], 0, RWF_NOAPPEND) != 1:
            pytest.skip("this kernel lacks RWF_NOAPPEND")
    results = {}
    for (mode, access), change in itertools.product({"write-only": os.O_WRONLY, "read-write": os.O_RDWR}.items(), NEW):
        name, content = f"{mode}-{change}", NEW[change]
        with changed_by(other, point / name, content, access | os.O_APPEND, "open") as descriptor:
            os.pwritev(descriptor, [b"patch"], 100, RWF_NOAPPEND)
            os.write(descriptor, b"end")
        results[name] = identify((other / name).read_bytes(), patched=content[:100] + b"patch" + content[105:] + b"end")
    assert_all(results, "patched")


def test_every_read_call_works_on_a_file_that_another_host_replaced(point, other):
    cases = list(itertools.product(READ_CALLS, NEW))
    with opened_files() as open_file:
        held = {}
        for call, change in cases:
            name = f"{call}-{change}"
            (other / name).write_bytes(OLD)
            held[call, change] = open_file(point / name, os.O_RDONLY | flags_for(call))
            (other / "draft").write_bytes(NEW[change])
            (other / "draft").rename(other / name)
            assert identify((point / name).read_bytes(), **NEW) == change
            drop_pages(held[call, change])
        results = {case: outcome(read_all, descriptor, case[0], point / "copy") for case, descriptor in held.items()}
    assert_all({case: identify(content, old=OLD, **NEW) for case, content in results.items()}, "old")


@pytest.mark.usefixtures("faults")
@pytest.mark.parametrize("signal", ["SIGKILL", pytest.param("SIGTERM", marks=pytest.mark.long)])
@pytest.mark.parametrize(
    ("region", "node"),
    [
        pytest.param(LOCAL, LOCAL_NODE, id="holder"),
        pytest.param(LOCAL, HOME_NODE, id="primary", marks=pytest.mark.long),
        pytest.param(HOME, HOME_NODE, id="holder-and-primary", marks=pytest.mark.long),
    ],
)
def test_a_lock_outlasts_the_restart_of_a_node(cluster, share, region, node, signal):
    point, other = share.mount(region=region), share.mount(region=THIRD)
    with contextlib.ExitStack() as stack:
        for kind in LOCKS:
            (point / kind).touch()
        holders, rivals = ({kind: stack.enter_context(Locker(mount / kind, kind)) for kind in LOCKS} for mount in (point, other))

        def execute(programs, command):
            return {kind: program(command) for kind, program in programs.items()}

        assert_all(execute(holders, "try"), "ok")
        assert_all(execute(rivals, "try"), "EAGAIN")
        if signal == "SIGKILL":
            cluster.cli("fault", "kill", node)
        # This stops a running node with SIGTERM.
        cluster.cli("fault", "restart", node)
        assert_all(execute(rivals, "try"), "EAGAIN")
        # This change cannot complete until the holder's mount has failed over.
        (point / "data").write_bytes(b"written under the lock")
        assert_all(execute(rivals, "try"), "EAGAIN")
        assert_all(execute(holders, "write"), "ok")
        for holder in holders.values():
            holder.process.kill()
        assert_all(execute(rivals, "wait"), "ok")


def test_a_lock_gets_the_true_size_after_the_mount_has_moved(share, other, tmp_path):
    parent, moved = tmp_path / "parent", tmp_path / "moved"
    (parent / "point").mkdir(parents=True)
    point = share.mount("--attribute-cache", 600, region=HOME, point=parent / "point")
    (other / "file").write_bytes(OLD)
    try:
        with open(point / "file", "rb") as file:
            parent.rename(moved)
            (other / "file").write_bytes(NEW["larger"])
            fcntl.flock(file, fcntl.LOCK_SH)
            assert read_all(file.fileno(), "sendfile", tmp_path / "copy") == NEW["larger"]
    finally:
        moved.rename(parent)
        share.cluster.cli("unmount", point)


def test_the_end_of_an_idle_open_file_catches_up(share, tmp_path):
    """Neither call makes the kernel request the size."""
    point, other = share.mount("--attribute-cache", 1), share.mount(region=HOME)
    (other / "log").write_bytes(b"first ")
    with opened_files() as open_file:
        reader, appender = open_file(point / "log", os.O_RDONLY), open_file(point / "log", os.O_WRONLY | os.O_APPEND)
        copy = open_file(tmp_path / "copy", os.O_WRONLY | os.O_CREAT)
        with open(other / "log", "ab") as log:
            log.write(b"other ")
        wait_for(lambda: os.sendfile(copy, reader, 6, 100) == 6)
        os.write(appender, b"last")
    assert share.published() == {"log": b"first other last"}
