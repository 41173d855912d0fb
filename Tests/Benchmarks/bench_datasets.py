"""Stores a training set and reads it as data loaders do, with four worker processes. Prints one JSON object for each place and round.

The samples are random bytes, stored twice: as one file each, and as the records of one large file. Rates are in samples per second.

store         Write the files, then fsync the root directory, which commits a volume. The files themselves are not synced.
first_epoch   Read the files in shuffled order.
second_epoch  Read them again in the reverse order, with warm caches.
records_4k    Read the first 4 KiB of each record, in shuffled order.
records       Read whole records, in shuffled order.

Every read is compared with what was written. The kernel's caches are dropped before each phase except second_epoch, which needs root.
Mounts and nodes keep their own caches.

The volume has three regions of one node, and the network file system three nodes in one region. Links have no delays.
Every round starts new clusters. Their data, and that of the local disk, is in TMPDIR.
"""

import argparse
import functools
import json
import multiprocessing
import os
import random
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from weights_checkpoint import TIMEOUT_S, commit
from weights_cluster import running_cluster

WORKERS = 4
FILES_PER_DIRECTORY = 200
#: The number of regions, and of nodes in each.
SHAPES = {"volume": (3, 1), "nfs": (1, 3)}
PLACES = ["local", *SHAPES]
Work = Callable[[Sequence[int]], None]


class Dataset:
    """The content is new each time, so that it cannot be deduplicated against an earlier round."""

    def __init__(self, folder: Path, count: int, size: int) -> None:
        self._size, self._records = size, folder / "records"
        self._samples = [os.urandom(size) for _ in range(count)]
        self._paths = [folder / f"class{index // FILES_PER_DIRECTORY}/{index}.jpg" for index in range(count)]

    def make_directories(self) -> None:
        for path in self._paths[::FILES_PER_DIRECTORY]:
            path.parent.mkdir()

    def write_files(self, indices: Sequence[int]) -> None:
        for index in indices:
            self._paths[index].write_bytes(self._samples[index])

    def write_records(self) -> None:
        with self._records.open("wb") as file:
            file.writelines(self._samples)
            file.flush()
            os.fsync(file.fileno())

    def read_files(self, indices: Sequence[int]) -> None:
        for index in indices:
            if self._paths[index].read_bytes() != self._samples[index]:
                raise RuntimeError(f"{self._paths[index]} differs from what was written")

    def read_records(self, length: int, indices: Sequence[int]) -> None:
        with self._records.open("rb", buffering=0) as file:
            for index in indices:
                if os.pread(file.fileno(), length, index * self._size) != self._samples[index][:length]:
                    raise RuntimeError(f"record {index} of {self._records} differs from what was written")


def run_workers(work: Work, indices: Sequence[int]) -> None:
    context, deadline = multiprocessing.get_context("fork"), time.monotonic() + TIMEOUT_S
    workers = [context.Process(target=work, args=(indices[number::WORKERS],), daemon=True) for number in range(WORKERS)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join(max(0, deadline - time.monotonic()))
    if any(worker.exitcode != 0 for worker in workers):
        for worker in workers:
            worker.kill()
        raise RuntimeError(f"a worker failed, or did not finish within {TIMEOUT_S} s")


def rates(options: argparse.Namespace, root: Path) -> dict[str, float]:
    """Measures in a new directory below `root`, and removes it afterwards."""

    def rate(work: Work, indices: Sequence[int], *, cold: bool = True, commits: bool = False) -> float:
        if cold and not options.keep_caches:
            os.sync()
            Path("/proc/sys/vm/drop_caches").write_text("3")
        start = time.perf_counter()
        run_workers(work, indices)
        if commits:
            commit(root)
        return round(len(indices) / (time.perf_counter() - start), 1)

    count, size = options.samples, options.kib << 10
    shuffled = random.Random(1).sample(range(count), count)
    with tempfile.TemporaryDirectory(prefix="dataset-", dir=root) as folder:
        dataset = Dataset(Path(folder), count, size)
        dataset.make_directories()
        store = rate(dataset.write_files, range(count), commits=True)
        dataset.write_records()
        commit(root)
        return {
            "store_per_s": store,
            "first_epoch_per_s": rate(dataset.read_files, shuffled),
            "second_epoch_per_s": rate(dataset.read_files, shuffled[::-1], cold=False),
            "records_4k_per_s": rate(functools.partial(dataset.read_records, 4096), shuffled),
            "records_per_s": rate(functools.partial(dataset.read_records, size), shuffled),
        }


def measure(options: argparse.Namespace, place: str) -> dict[str, float]:
    if options.directory:
        return rates(options, options.directory)
    if place == "local":
        return rates(options, Path(tempfile.gettempdir()))
    regions, nodes_per_region = SHAPES[place]
    with running_cluster(options.atoll, regions, kind=place, nodes_per_region=nodes_per_region) as cluster, cluster.mounted():
        return rates(options, cluster.point)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("atoll", nargs="?", help="the program")
    where = parser.add_mutually_exclusive_group()
    where.add_argument("--on", choices=PLACES, action="append", help="repeatable (default: all)")
    where.add_argument("--directory", type=Path, help="measure here, such as on another system's mount, and start no cluster")
    parser.add_argument("--rounds", type=int, default=3, help="default %(default)s")
    parser.add_argument("--samples", type=int, default=6000, help="default %(default)s")
    parser.add_argument("--kib", type=int, default=110, help="size of a sample (default %(default)s)")
    parser.add_argument("--keep-caches", action="store_true", help="never drop the kernel's caches, so that reads are not cold")
    options = parser.parse_args()
    options.on = [str(options.directory)] if options.directory else options.on or PLACES
    if options.directory and not options.directory.is_dir():
        parser.error(f"--directory {options.directory} is not a directory")
    if not options.atoll and not options.directory and set(options.on) & set(SHAPES):
        parser.error("name the program, or pass --directory")
    if min(options.rounds, options.samples) < 1 or options.kib < 4:
        parser.error("--rounds and --samples must be at least 1, and --kib at least 4")
    if not options.keep_caches and os.geteuid() != 0:
        parser.error("dropping the kernel's caches needs root; use sudo, or pass --keep-caches")
    return options


def main() -> None:
    options = parse_options()
    for number in range(1, options.rounds + 1):
        for place in options.on:
            results = measure(options, place)
            print(json.dumps({"on": place, "round": number, "samples": options.samples, "kib": options.kib, **results}), flush=True)


if __name__ == "__main__":
    main()
