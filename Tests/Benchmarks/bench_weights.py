"""Saves and loads a sharded checkpoint, the way training and serving programs do. Prints one JSON object for each measurement.

speed   MiB/s on a volume and on the local disk, or in --directory. Needs root, to drop the kernel's caches before each cold phase.
cache   The same reads through a warmed disk cache, with and without passthrough, and the page cache that four mounts fill. Needs root.
delta   Bytes sent between nodes when a checkpoint is saved again with a tenth of its tensors changed.
memory  Peak resident memory of the mount and the nodes while one large file is written, committed and read.

The cluster has one node in each region, a copy on each node, and no link delays. Its data is in TMPDIR.
"""

import argparse
import contextlib
import json
import os
import random
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from weights_checkpoint import MIB, Checkpoint, commit, write
from weights_cluster import MOUNT_CACHE_MIB, REGIONS, Cluster, page_cache_mib, peak_mib, running_cluster


def report(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


def drop_caches(options: argparse.Namespace) -> None:
    if not options.keep_caches:
        os.sync()
        Path("/proc/sys/vm/drop_caches").write_text("3")


def rate(options: argparse.Namespace, work: Callable[[Path], None], folder: Path, *, cold: bool = True) -> float:
    if cold:
        drop_caches(options)
    start = time.perf_counter()
    work(folder)
    return round(float(options.shards * options.mib) / (time.perf_counter() - start), 1)


def new_checkpoint(options: argparse.Namespace, seed: int | None = None) -> Checkpoint:
    """Without a seed the content is new, so that it cannot be deduplicated against an earlier run."""
    return Checkpoint(options.shards, options.mib * MIB, options.tensor_mib * MIB, seed)


def rates(options: argparse.Namespace, checkpoint: Checkpoint, folder: Path) -> dict[str, float]:
    folder.mkdir(exist_ok=True)
    return {"save_mib_per_s": rate(options, checkpoint.save, folder), **read_rates(options, checkpoint, folder)}


def read_rates(options: argparse.Namespace, checkpoint: Checkpoint, folder: Path) -> dict[str, float]:
    results = {
        "read_mib_per_s": rate(options, checkpoint.read, folder),
        "read_again_mib_per_s": rate(options, checkpoint.read, folder, cold=False),
        "read_together_mib_per_s": rate(options, checkpoint.read_together, folder),
        "load_mapped_mib_per_s": rate(options, checkpoint.load_mapped, folder),
    }
    checkpoint.verify(folder)
    return results


def speed_in(options: argparse.Namespace, directory: Path, label: str) -> None:
    with tempfile.TemporaryDirectory(prefix="weights-", dir=directory) as folder:
        report(on=label, **rates(options, new_checkpoint(options), Path(folder)))


def speed(options: argparse.Namespace, cluster: Cluster) -> None:
    speed_in(options, cluster.scratch, "local disk")
    checkpoint, folder = new_checkpoint(options), cluster.point / "weights"
    with cluster.mounted():
        results = rates(options, checkpoint, folder)
    with cluster.mounted():
        results["read_fresh_mount_mib_per_s"] = rate(options, checkpoint.read, folder)
        checkpoint.verify(folder)
    report(on="volume", **results)


def cache(options: argparse.Namespace, cluster: Cluster) -> None:
    checkpoint, local = new_checkpoint(options), cluster.scratch / "local"
    local.mkdir()
    checkpoint.save(local)
    with cluster.mounted():
        (cluster.point / "weights").mkdir()
        checkpoint.save(cluster.point / "weights")
    cluster.wait_for_copies()
    with contextlib.ExitStack() as stack:
        folders = {"local disk": [local] * 4}
        for mode, words in [("chunks", []), ("passthrough", ["--passthrough"])]:
            size = f"{2 * options.shards * options.mib + 64}MiB"
            words += ["--read-only", "--cache-dir", str(cluster.scratch / f"cache-{mode}"), "--cache-size", size]
            points = [cluster.scratch / f"{mode}-{number}" for number in range(4)]
            for point in points:
                stack.enter_context(cluster.mounted(REGIONS[0], *words, point=point))
            cluster.run("volume", "warm", points[0])
            folders[mode] = [point / "weights" for point in points]
        for _ in range(3):
            for label, copies in folders.items():
                results = read_rates(options, checkpoint, copies[0])
                drop_caches(options)
                before = page_cache_mib()
                for folder in copies:
                    checkpoint.read(folder)
                report(on=label, **results, page_cache_of_four_mib=page_cache_mib() - before)


def delta(options: argparse.Namespace, cluster: Cluster) -> None:
    """`sent` and `changed` are fractions of the checkpoint's size, the former for each node that receives a copy."""
    checkpoint, full = new_checkpoint(options, seed=1), options.shards * options.mib * MIB * (options.nodes - 1)
    with cluster.mounted():
        for label, name in [("first", "step-1"), ("as new files", "step-2"), ("over the old files", "step-2")]:
            changed = 1 if label == "first" else checkpoint.change_a_tenth()
            before = cluster.bytes_sent()
            (cluster.point / name).mkdir(exist_ok=True)
            checkpoint.save(cluster.point / name)
            cluster.wait_for_copies()
            sent = cluster.bytes_sent() - before
            report(save=label, changed=round(changed, 3), sent=round(sent / full, 3), sent_bytes=sent)
    with cluster.mounted(cluster.regions[-1]):
        checkpoint.verify(cluster.point / "step-2")


def blocks(mib: int) -> Iterator[bytearray]:
    """A repeatable stream that can be neither compressed nor deduplicated: every page has its block's number."""
    pool = [bytearray(random.Random(seed).randbytes(MIB)) for seed in range(32)]  # Larger than any chunk.
    for number in range(mib):
        block = pool[number % len(pool)]
        for index, byte in enumerate(number.to_bytes(4, "big")):
            block[index::4096] = bytes([byte]) * (MIB // 4096)
        yield block


def memory(options: argparse.Namespace, cluster: Cluster) -> None:
    mib, path = round(options.gib * 1024), cluster.point / "large"
    needed, free = (options.nodes + 1) * mib, shutil.disk_usage(cluster.scratch).free // MIB
    if needed > free:
        raise SystemExit(f"the copies and the mount's spool need {needed:,} MiB, and TMPDIR has {free:,}; lower --gib or --nodes")

    def report_peaks(phase: str, mount: int) -> None:
        report(phase=phase, mount_peak_mib=peak_mib(mount), node_peak_mib=[peak_mib(node["pid"]) for node in cluster.nodes])

    report(file_mib=mib, mount_cache_mib=MOUNT_CACHE_MIB, node_cache_mib=cluster.cache_mib())
    with cluster.mounted() as mount:
        report_peaks("start", mount)
        write(path, blocks(mib))
        report_peaks("write", mount)
        commit(cluster.point)
        cluster.wait_for_copies()
        report_peaks("commit", mount)
    with cluster.mounted() as mount, path.open("rb") as file:
        if any(file.read(MIB) != block for block in blocks(mib)) or file.read(1):
            raise RuntimeError(f"{path} differs from what was written")
        report_peaks("read", mount)


PARTS = {"speed": speed, "cache": cache, "delta": delta, "memory": memory}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("atoll", nargs="?", help="the program")
    parser.add_argument("--part", choices=PARTS, action="append", help="repeatable (default: speed and delta)")
    parser.add_argument("--directory", type=Path, help="measure the speed here, such as on another system's mount, and start no cluster")
    parser.add_argument("--nodes", type=int, choices=range(1, len(REGIONS) + 1), default=3, help="default %(default)s")
    parser.add_argument("--shards", type=int, default=4, help="files, and concurrent readers (default %(default)s)")
    parser.add_argument("--mib", type=int, default=384, help="size of a shard (default %(default)s)")
    parser.add_argument("--tensor-mib", type=int, default=8, help="size of a tensor (default %(default)s)")
    parser.add_argument("--gib", type=float, default=20, help="for memory: size of the file (default %(default)s)")
    parser.add_argument("--keep-caches", action="store_true", help="never drop the kernel's caches, so that reads are not cold")
    options = parser.parse_args()
    options.part = options.part or (["speed"] if options.directory else ["speed", "delta"])
    if not options.atoll and not options.directory:
        parser.error("name the program, or pass --directory")
    if options.directory and (options.part != ["speed"] or not options.directory.is_dir()):
        parser.error("--directory must exist, and applies only to the part speed")
    if min(options.shards, options.mib, options.tensor_mib, options.gib) <= 0 or options.mib % options.tensor_mib:
        parser.error("sizes must be positive, and --mib a multiple of --tensor-mib")
    if "delta" in options.part and options.nodes < 2:
        parser.error("the part delta needs at least 2 nodes")
    if {"speed", "cache"} & set(options.part) and not options.keep_caches and os.geteuid() != 0:
        parser.error("dropping the kernel's caches needs root; use sudo, or pass --keep-caches")
    return options


def main() -> None:
    options = parse_options()
    if options.directory:
        speed_in(options, options.directory, str(options.directory))
        return
    for part in options.part:
        with running_cluster(options.atoll, options.nodes) as cluster:
            PARTS[part](options, cluster)


if __name__ == "__main__":
    main()
