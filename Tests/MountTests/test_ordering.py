"""Requests on one file take effect in the order in which they were acknowledged, whatever other threads do meanwhile.

The pauses of a few milliseconds move a request across the time in which another is in flight. No result depends on them.
They advance in steps of three, so that a few rounds span the whole range.
"""

import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from mounts import MANUAL, MIB, repeating, scaled, sync, together


def differing(actual, expected):
    """The names that differ, with both sizes. The files are too large to print."""
    names = sorted(name for name in actual.keys() | expected.keys() if actual.get(name) != expected.get(name))
    return [(name, len(actual.get(name, b"")), len(expected.get(name, b""))) for name in names]


def test_a_file_that_is_read_while_it_is_closed_is_complete(filesystem):
    point, content = filesystem.mount(), random.randbytes(2 * MIB)
    expected = {f"file{number}": content for number in range(scaled(quick=4, long=20))}
    with ThreadPoolExecutor(1) as pool:
        for number, name in enumerate(expected):
            with open(point / name, "wb", 0) as writer, open(point / name, "rb", 0) as reader:
                writer.write(content)
                read = pool.submit(os.pread, reader.fileno(), 1000, 10_000)
                time.sleep(3 * number % 10 / 1000)
                os.fsync(writer)
                writer.close()
                assert read.result() == content[10_000:11_000]
    sync(point)
    assert differing(filesystem.published(), expected) == []


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("change", ["overwrite", "truncate"])
@pytest.mark.long(filesystem="nfs", change="overwrite")
def test_an_older_write_does_not_undo_a_later_change(filesystem, change):
    point, expected = filesystem.mount(), {}
    with ThreadPoolExecutor(1) as pool:
        for number in range(scaled(quick=3, long=8)):
            name, content = f"file{number}", random.randbytes(2 * MIB)
            with open(point / name, "wb", 0) as file:
                file.write(content)
                syncing = pool.submit(sync, point)
                time.sleep(3 * number % 8 / 400)
                if change == "truncate":
                    file.truncate(10)
                    expected[name] = content[:10]
                else:
                    os.pwrite(file.fileno(), b"DONE", 0)
                    expected[name] = b"DONE" + content[4:]
                os.fsync(file)
                syncing.result()
    sync(point)
    assert differing(filesystem.published(), expected) == []


@pytest.mark.parametrize("old", [b"", b"o" * MIB], ids=["new", "overwritten"])
@pytest.mark.long(filesystem="nfs", old=b"")
def test_parallel_reads_see_unflushed_writes(filesystem, old):
    point, offsets = filesystem.mount(), [10_000, 600_000]
    barrier = threading.Barrier(len(offsets), timeout=60)

    def read(path, offset):
        with open(path, "rb", 0) as reader:
            barrier.wait()
            return os.pread(reader.fileno(), 100, offset)

    for number in range(scaled(quick=2, long=5)):
        path, content = point / f"file{number}", random.randbytes(MIB)
        path.write_bytes(old)
        with open(path, "r+b", 0) as writer:
            writer.write(content)
            assert together(*[partial(read, path, offset) for offset in offsets]) == [content[offset : offset + 100] for offset in offsets]


def test_a_read_sees_its_own_write_while_another_thread_syncs(filesystem):
    with open(filesystem.mount() / "file", "w+b", 0) as file:
        count = scaled(quick=20, long=80)
        file.truncate(count * 65_536)
        with repeating(lambda: os.fsync(file)):
            for number in range(count):
                record, offset = b"%08d" % number, number * 65_536 + 10
                os.pwrite(file.fileno(), record, offset)
                assert os.pread(file.fileno(), len(record), offset) == record


def test_no_call_fails_beside_explicit_commits(cluster, volume):
    point, generator, expected, commits = volume.mount(*MANUAL), random.Random(1), {}, []
    with repeating(lambda: commits.append(cluster.cli("volume", "commit", point))) as [committer]:
        while len(commits) < scaled(quick=4, long=15) and not committer.done():
            path, content = point / f"file{generator.randrange(4)}", bytearray(b"\xff" * 300_000)
            path.write_bytes(content)
            with open(path, "r+b", 0) as file:
                for number in range(8):
                    offset, patch = generator.choice([0, 4000, 70_000]), bytes([number]) * generator.choice([33, 9000, 300_000])
                    content[offset : offset + len(patch)] = patch
                    if number % 4:
                        os.pwrite(file.fileno(), patch, offset)
                    else:
                        with open(path, "r+b", 0) as other:
                            os.pwrite(other.fileno(), patch, offset)
                assert differing({path.name: os.pread(file.fileno(), MIB, 0)}, {path.name: content}) == []
            expected[path.name] = content
    sync(point)
    assert differing(volume.published(), expected) == []
