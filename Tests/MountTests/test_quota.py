"""At a quota, a write that was acknowledged is kept, or its file fails until it is reopened."""

import contextlib
import json
import os
import random
import sys

import pytest

from clusters import wait_for
from descriptors import assert_all, drop_pages, identify, opened_files, outcome, read_all
from mounts import HOME, MANUAL, MIB, run, sync

BLOCK = 64 << 10
# Python's mmap would keep a descriptor, whose close(2) gets the error.
STORE_AFTER_CLOSE = """
import ctypes, mmap, os, sys
libc, size = ctypes.CDLL(None), ctypes.c_size_t(3 << 20)
libc.mmap.restype = ctypes.c_void_p
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(file, size.value)
pages = ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, file, ctypes.c_long(0)))
os.close(file)
ctypes.memset(pages, 1, size.value)
libc.munmap(pages, size)
"""
# It runs in its own process, because an error in the mapped `-shm` file is a SIGBUS.
SQLITE = """
import hashlib, json, sqlite3, subprocess, sys, time
path, *lift_quota = sys.argv[1:]
database, inserted = sqlite3.connect(path, isolation_level=None), []
database.executescript("pragma journal_mode=wal; pragma synchronous=normal; pragma wal_autocheckpoint=300")
database.execute("create table t(id integer primary key, value blob)")

def value(row):
    return hashlib.shake_128(b"%d" % row).digest(20_000)

def execute(*query):
    try:
        return database.execute(*query).fetchall()
    except sqlite3.Error as error:
        return str(error)

def insert(row):
    if execute("insert into t values(?, ?)", (row, value(row))) == []:
        inserted.append(row)
    return row in inserted

refused = sum(not insert(row) for row in range(60))
subprocess.run(lift_quota, check=True, stdout=subprocess.DEVNULL)
deadline = time.monotonic() + 30
while not insert(60) and time.monotonic() < deadline:
    time.sleep(0.05)
refused_later = sum(not insert(row) for row in range(61, 80))
database.close()
database = sqlite3.connect(path)
lost = sum(execute("select value from t where id = ?", (row,)) != [(value(row),)] for row in inserted)
is_valid = execute("pragma integrity_check") == [("ok",)]
print(json.dumps({"was_full": refused > 0, "refused_later": refused_later, "lost": lost, "is_valid": is_valid}))
"""


@pytest.fixture(params=["volume", "nfs"])
def kind(request):
    return request.param


def mount(filesystem):
    """In the leader's region, whose node applies a new quota first."""
    return filesystem.mount(*(MANUAL if filesystem.kind == "volume" else ()), region=HOME)


def set_quota(filesystem, size):
    """Starts no process, which would flush the open files of the test."""
    filesystem.api("PATCH", f"{filesystem.url}/quota", json={"quota_bytes": size})


def write_until_error(descriptor, content, offset=0):
    """Writes `content[offset:]` at the descriptor's position. Returns the end of the acknowledged bytes, and the errno's name or None."""
    while offset < len(content):
        result = outcome(os.write, descriptor, content[offset : offset + BLOCK])
        if isinstance(result, str):
            return offset, result
        offset += result
    return offset, None


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("remedy", ["remove-a-file", pytest.param("lift-the-quota", marks=pytest.mark.long)])
def test_a_write_beyond_the_quota_is_refused_before_it_is_acknowledged(create, kind, remedy):
    filesystem, content = create(kind, "--quota-bytes", "2MiB"), bytearray(random.randbytes(MIB + MIB // 2))
    point = mount(filesystem)
    (point / "ballast").write_bytes(random.randbytes(MIB))
    with opened_files() as open_file:
        file = open_file(point / "file", os.O_RDWR | os.O_CREAT)
        acknowledged, error = write_until_error(file, content)
        assert error == "EDQUOT" and MIB - BLOCK <= acknowledged <= MIB
        os.fsync(file)
        drop_pages(file)
        assert identify(read_all(file), acknowledged=content[:acknowledged]) == "acknowledged"

        content[100 : 100 + BLOCK] = patch = random.randbytes(BLOCK)
        assert os.pwrite(file, patch, 100) == BLOCK
        os.fsync(file)
        assert write_until_error(file, content, acknowledged) == (acknowledged, "EDQUOT")

        if remedy == "remove-a-file":
            (point / "ballast").unlink()
        else:
            set_quota(filesystem, None)
        acknowledged += wait_for(lambda: outcome(os.write, file, content[acknowledged : acknowledged + 1]) == 1, timeout=10)
        assert write_until_error(file, content, acknowledged) == (len(content), None)
        os.fsync(file)
    sync(point)
    assert identify(filesystem.published()["file"], written=content) == "written"


@pytest.mark.long
def test_sqlite_keeps_every_inserted_row_in_wal_mode(cluster, create, kind):
    filesystem = create(kind, "--quota-bytes", "1MiB")
    lift_quota = [cluster.program, kind, "configure", filesystem.name, "--quota-bytes", "none"]
    result = cluster.python("-c", SQLITE, mount(filesystem) / "database", *lift_quota)
    assert result.returncode == 0, result.stderr
    assert json.loads(result.stdout) == {"was_full": True, "refused_later": 0, "lost": 0, "is_valid": True}


def test_unmount_reports_mapped_pages_that_were_refused(cluster, create):
    point = create("volume", "--quota-bytes", MIB).mount(*MANUAL)
    run(sys.executable, "-c", STORE_AFTER_CLOSE, point / "file")
    result = cluster.cli("unmount", point, check=False)
    assert result.returncode == 1 and "quota" in result.stderr.replace(str(point), "")


def test_a_quota_that_is_lowered_under_a_writer_leaves_no_gap(filesystem):
    """The mount may keep the buffered writes or drop them. A successful fsync means that it kept them."""
    point, content, synced = mount(filesystem), random.randbytes(MIB), 4 * BLOCK
    writer = os.open(point / "file", os.O_RDWR | os.O_CREAT, 0o644)
    held = {"writer": writer, "bystander": os.open(point / "file", os.O_RDWR)}

    def assert_prefix(found, at_least):
        assert identify(found, prefix=content[: len(found)]) == "prefix" and len(found) >= at_least

    try:
        assert write_until_error(writer, content[:synced]) == (synced, None)
        os.fsync(writer)
        sync(point)
        assert write_until_error(writer, content[: synced + BLOCK], synced) == (synced + BLOCK, None)
        set_quota(filesystem, synced + 100)
        acknowledged, _ = write_until_error(writer, content, synced + BLOCK)
        were_dropped = outcome(os.fsync, writer) is not None
        set_quota(filesystem, None)

        if were_dropped:
            calls = {"write": (os.pwrite, b"after the gap", acknowledged), "fsync": (os.fsync,), "read": (os.pread, 10, 0)}

            def assert_calls_fail():
                results = {(name, call): outcome(calls[call][0], held[name], *calls[call][1:]) for name in held for call in calls}
                assert_all({case: "fails" if isinstance(result, str) else "succeeds" for case, result in results.items()}, "fails")

            assert_calls_fail()
            assert_prefix((point / "file").read_bytes(), synced)
            # A new open does not revive the old descriptors.
            assert_calls_fail()
            # A commit may report the loss once more.
            outcome(sync, point)
        closes = {name: "fails" if outcome(os.close, held.pop(name)) else "succeeds" for name in list(held)}
        assert_all(closes, "fails" if were_dropped else "succeeds")
    finally:
        for descriptor in held.values():
            with contextlib.suppress(OSError):
                os.close(descriptor)

    kept = (point / "file").read_bytes()
    assert_prefix(kept, synced if were_dropped else acknowledged)
    with open(point / "file", "ab") as file:
        file.write(content[len(kept) :])
    sync(point)
    assert identify(filesystem.published()["file"], written=content) == "written"
    if filesystem.kind == "volume":
        for version in filesystem.versions():
            assert_prefix(filesystem.published(version).get("file", b""), 0)
