"""What programs do with files. The content is random, so that it can be neither compressed nor deduplicated, and every read checks it."""

import mmap
import multiprocessing
import os
import random
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TypeVar

from harness import MIB, Failure

WORKERS = 4
TENSOR_BYTES = 8 * MIB
PAGE_BYTES = 4096
FILES_PER_DIRECTORY = 100

Item = TypeVar("Item")


def write(path: Path, blocks: Iterable[bytes]) -> None:
    with path.open("wb") as file:
        file.writelines(blocks)
        file.flush()
        os.fsync(file)


def write_random(path: Path, mib: int) -> None:
    write(path, (os.urandom(MIB) for _ in range(mib)))


def commit(root: Path) -> None:
    """On a volume, fsync of the mount point is a commit."""
    directory = os.open(root, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


def in_parallel(work: Callable[[Item], object], items: Sequence[Item], processes: int = WORKERS) -> None:
    def work_on(share: Sequence[Item]) -> None:
        for item in share:
            work(item)

    context = multiprocessing.get_context("fork")
    workers = [context.Process(target=work_on, args=(items[n::processes],), daemon=True) for n in range(processes)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    if any(worker.exitcode != 0 for worker in workers):
        raise Failure("a worker process failed")


def expect(loaded: bytes, saved: bytes, path: Path) -> None:
    if loaded != saved:
        raise Failure(f"{path} differs from what was written")


class Checkpoint:
    """Shards of tensors. Timed reads compare only the last page of each tensor, and `verify` compares every byte."""

    def __init__(self, shards: int, shard_mib: int) -> None:
        self.mib, self._random = shards * shard_mib, random.Random(1)
        self._shards = {f"shard{n}": [os.urandom(TENSOR_BYTES) for _ in range(shard_mib * MIB // TENSOR_BYTES)] for n in range(shards)}
        self._places = [(name, index) for name, tensors in self._shards.items() for index in range(len(tensors))]

    def change_a_tenth(self) -> float:
        """Returns the exact fraction."""
        chosen = self._random.sample(self._places, max(1, round(len(self._places) / 10)))
        for name, index in chosen:
            self._shards[name][index] = os.urandom(TENSOR_BYTES)
        return len(chosen) / len(self._places)

    def save(self, root: Path) -> None:
        for name, tensors in self._shards.items():
            write(root / name, tensors)
        commit(root)

    def read(self, root: Path) -> None:
        for name, tensors in self._shards.items():
            with (root / name).open("rb") as file:
                for tensor in tensors:
                    expect(file.read(TENSOR_BYTES)[TENSOR_BYTES - PAGE_BYTES :], tensor[-PAGE_BYTES:], root / name)

    def load_mapped(self, root: Path) -> None:
        """Copies tensors out of a mapping in the order of their names, which is not their order in the file."""
        for name, tensors in self._shards.items():
            with (root / name).open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapping:
                for index in random.Random(1).sample(range(len(tensors)), len(tensors)):
                    loaded = mapping[index * TENSOR_BYTES : (index + 1) * TENSOR_BYTES]
                    expect(loaded[-PAGE_BYTES:], tensors[index][-PAGE_BYTES:], root / name)

    def read_pages(self, root: Path, count: int) -> None:
        chooser = random.Random(1)
        for name, tensors in self._shards.items():
            with (root / name).open("rb", buffering=0) as file:
                for page in chooser.sample(range(len(tensors) * TENSOR_BYTES // PAGE_BYTES), count // len(self._shards)):
                    index, offset = divmod(page * PAGE_BYTES, TENSOR_BYTES)
                    expect(
                        os.pread(file.fileno(), PAGE_BYTES, page * PAGE_BYTES), tensors[index][offset : offset + PAGE_BYTES], root / name
                    )

    def verify(self, root: Path) -> None:
        for name, tensors in self._shards.items():
            with (root / name).open("rb") as file:
                for tensor in [*tensors, b""]:
                    expect(file.read(TENSOR_BYTES), tensor, root / name)


class Tree:
    """Files of one size below `name`, which worker processes write in order and read in shuffled order."""

    def __init__(self, name: str, count: int, size: int) -> None:
        self.count = count
        self._files = {f"{name}/{n // FILES_PER_DIRECTORY}/{n}": os.urandom(size) for n in range(count)}

    def store(self, root: Path) -> None:
        for path in list(self._files)[::FILES_PER_DIRECTORY]:
            (root / path).parent.mkdir(parents=True)
        in_parallel(lambda path: (root / path).write_bytes(self._files[path]), list(self._files))
        commit(root)

    def read(self, root: Path) -> None:
        order = random.Random(1).sample(list(self._files), self.count)
        in_parallel(lambda path: expect((root / path).read_bytes(), self._files[path], root / path), order)
