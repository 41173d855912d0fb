"""No way of reading makes a mount fetch more than three times what a local disk would. It counts bytes, not time."""

import mmap
import os
import random
import uuid
from pathlib import Path

import pytest

from mounts import HOME, MIB, Filesystem

KIB = 1 << 10
#: Linux's default readahead for a disk, which it also reads around a page fault.
DISK_READAHEAD = 128 * KIB
#: A new mount may prefetch this much before any of it is read.
INITIAL_CREDIT = 8 * MIB
SIZE = 96 * MIB


def offsets(count):
    return random.Random(1).sample(range(0, SIZE - 2 * MIB, 4 * KIB), count)


def records(length, piece, count):
    def read(root):
        with open(root / "records", "rb", buffering=0) as file:
            for offset in offsets(count):
                for start in range(0, length, piece):
                    os.pread(file.fileno(), piece, offset + start)
        return count * (length + (DISK_READAHEAD if piece < length else 0))

    return read


def separate_records(root):
    """Each is a page longer than the kernel's largest request, and so far from the next that the kernel's readahead never reaches it."""
    with open(root / "records", "rb", buffering=0) as file:
        return sum(len(os.pread(file.fileno(), MIB + 4 * KIB, offset)) for offset in range(SIZE - 4 * MIB, 0, -4 * MIB))


def mapped(advice, count):
    def read(root):
        with open(root / "records", "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
            pages.madvise(advice)
            for offset in offsets(count):
                assert len(pages[offset : offset + 8 * KIB]) == 8 * KIB
        return count * (8 * KIB if advice == mmap.MADV_RANDOM else DISK_READAHEAD)

    return read


def headers(root):
    for number in range(16):
        with open(root / f"shards/{number}", "rb", buffering=0) as file:
            for _ in range(16):
                file.read(8 * KIB)
    return 16 * (128 * KIB + DISK_READAHEAD)


def strided(root):
    with open(root / "records", "rb", buffering=0) as file:
        return sum(len(os.pread(file.fileno(), 128 * KIB, offset)) for offset in range(0, SIZE, 2 * MIB))


def shuffled_images(root):
    paths = sorted(root.glob("images/*/*"))
    random.Random(1).shuffle(paths)
    return sum(len(path.read_bytes()) for path in paths)


PATTERNS = {
    "pages": records(4 * KIB, 4 * KIB, 400),
    "buffered records": records(112 * KIB, 8 * KIB, 40),
    "large records": records(MIB + 4 * KIB, MIB + 4 * KIB, 20),
    "separate large records": separate_records,
    "mapped pages": mapped(mmap.MADV_NORMAL, 60),
    "mapped at random": mapped(mmap.MADV_RANDOM, 200),
    "headers": headers,
    "strided": strided,
    "shuffled images": shuffled_images,
}


@pytest.fixture(scope="module", params=["volume", "nfs"])
def dataset(request, cluster, nodes, tmp_path_factory):
    directory = tmp_path_factory.mktemp("dataset")
    files = {"records": SIZE} | {f"shards/{number}": 3 * MIB for number in range(16)}
    files |= {f"images/{label}/{number}": 40_000 for label in range(4) for number in range(200)}
    block = random.Random(1).randbytes(MIB)
    for name, size in files.items():
        (directory / "set" / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / "set" / name).write_bytes((block * (size // MIB + 1))[:size])
    filesystem = Filesystem(cluster, nodes, request.param, f"test-{uuid.uuid4().hex[:12]}", directory, ())
    cluster.cli(filesystem.kind, "put", filesystem.name, directory / "set", "/", "--region", HOME)
    yield filesystem
    filesystem.close()


@pytest.mark.long(dataset="nfs")
@pytest.mark.parametrize("pattern", PATTERNS)
def test_a_mount_fetches_about_what_is_read(dataset, pattern):
    point, process = dataset.mount_in_foreground("--read-only", region=HOME)

    def received():
        return int(Path(f"/proc/{process.pid}/io").read_text().split()[1])

    before = received()
    local = PATTERNS[pattern](point)
    assert received() - before <= 3 * local + INITIAL_CREDIT
