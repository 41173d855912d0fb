"""The workload of bench_weights.py: shards of incompressible tensors, and the ways in which programs save and load them."""

import mmap
import multiprocessing
import os
import random
import time
from collections.abc import Iterable
from pathlib import Path

MIB = 1 << 20
TIMEOUT_S = 1800


def write(path: Path, blocks: Iterable[bytes | bytearray]) -> None:
    with path.open("wb", 0) as file:
        for block in blocks:
            if file.write(block) != len(block):
                raise RuntimeError(f"short write to {path}; check the free space")
        os.fsync(file.fileno())


def commit(root: Path) -> None:
    """On a volume, fsync of the mount point is a commit."""
    directory = os.open(root, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)


class Checkpoint:
    """Timed reads compare only the last page of each tensor. `verify` compares every byte."""

    def __init__(self, shards: int, shard_bytes: int, tensor_bytes: int, seed: int | None) -> None:
        self._size = tensor_bytes
        self._random = random.Random(seed)
        self._shards = {
            f"shard{n}": [self._random.randbytes(tensor_bytes) for _ in range(shard_bytes // tensor_bytes)] for n in range(shards)
        }

    def change_a_tenth(self) -> float:
        """Returns the exact fraction."""
        places = [(tensors, index) for tensors in self._shards.values() for index in range(len(tensors))]
        chosen = self._random.sample(places, max(1, round(len(places) / 10)))
        for tensors, index in chosen:
            tensors[index] = self._random.randbytes(self._size)
        return len(chosen) / len(places)

    def save(self, folder: Path) -> None:
        for name, tensors in self._shards.items():
            write(folder / name, tensors)
        commit(folder.parent)

    def read(self, folder: Path) -> None:
        for name in self._shards:
            self._read_shard(folder / name)

    def read_together(self, folder: Path) -> None:
        context, deadline = multiprocessing.get_context("fork"), time.monotonic() + TIMEOUT_S
        readers = [context.Process(target=self._read_shard, args=(folder / name,), daemon=True) for name in self._shards]
        for reader in readers:
            reader.start()
        for reader in readers:
            reader.join(max(0, deadline - time.monotonic()))
        if any(reader.exitcode != 0 for reader in readers):
            raise RuntimeError(f"a reader of {folder} failed, or did not finish within {TIMEOUT_S} s")

    def load_mapped(self, folder: Path) -> None:
        """Copies tensors out of a mapping in the order of their names, which is not their order in the file."""
        for name, tensors in self._shards.items():
            order = list(range(len(tensors)))
            random.Random(1).shuffle(order)
            with (folder / name).open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapping:
                for index in order:
                    self._check(name, tensors[index], mapping[index * self._size : (index + 1) * self._size])

    def verify(self, folder: Path) -> None:
        for name, tensors in self._shards.items():
            with (folder / name).open("rb") as file:
                if any(file.read(self._size) != tensor for tensor in tensors) or file.read(1):
                    raise RuntimeError(f"{name} differs from what was saved")

    def _read_shard(self, path: Path) -> None:
        with path.open("rb") as file:
            for tensor in self._shards[path.name]:
                self._check(path.name, tensor, file.read(self._size))

    def _check(self, name: str, tensor: bytes, loaded: bytes) -> None:
        if len(loaded) != self._size or loaded[-4096:] != tensor[-4096:]:
            raise RuntimeError(f"{name} differs from what was saved")
