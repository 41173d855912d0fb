"""Large files, datasets and small files on FUSE mounts of both kinds and of the peers, and on the local disk."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import peers
from cluster import Cluster
from harness import KINDS, Bench, Figures, Report, figure_table, paragraphs, timed
from workloads import WORKERS, Checkpoint, Tree

LOCAL = "Local disk"
SHARDS, SAMPLE_KIB, SMALL_BYTES = 4, 110, 3000


@contextlib.contextmanager
def mounted(bench: Bench, system: str) -> Iterator[tuple[Path, Callable[[], None]]]:
    """Starts the system without data. Yields its mount, and a function that waits until all copies are written."""
    if system == KINDS["volume"]:
        with Cluster(bench, "volume", regions=3) as cluster, cluster.mounted("volume") as point:
            yield point, cluster.wait_for_copies
    elif system == KINDS["nfs"]:
        with Cluster(bench, "nfs", nodes=3) as cluster, cluster.mounted("nfs") as point:
            yield point, lambda: None
    else:
        with bench.directory() as directory, peers.Servers(directory) as servers:
            yield directory if system == LOCAL else peers.FILE_SYSTEMS[system](servers), lambda: None


def measure(bench: Bench) -> Report:
    checkpoint, pages = Checkpoint(SHARDS, bench.size(128, quick=8)), bench.size(1000, quick=40)
    samples, small = Tree("samples", bench.size(1000, quick=110), SAMPLE_KIB << 10), Tree("small", bench.size(1000, quick=110), SMALL_BYTES)

    def measure_system(system: str) -> Figures:
        with mounted(bench, system) as (root, wait_for_copies):

            def cold(amount: int, work: Callable[..., None], *arguments: object) -> float:
                bench.drop_caches()
                rate = amount / timed(work, root, *arguments)
                wait_for_copies()
                return rate

            figures = {
                "Write, MiB/s": cold(checkpoint.mib, checkpoint.save),
                "Read, MiB/s": cold(checkpoint.mib, checkpoint.read),
                "Mapped load, MiB/s": cold(checkpoint.mib, checkpoint.load_mapped),
            }
            checkpoint.verify(root)
            return figures | {
                "Random 4 KiB reads a second": cold(pages, checkpoint.read_pages, pages),
                "Store": cold(samples.count, samples.store),
                "First epoch": cold(samples.count, samples.read),
                "Second epoch": samples.count / timed(samples.read, root),
                "Create": cold(small.count, small.store),
                "Read": cold(small.count, small.read),
            }

    results = bench.repeat([KINDS["volume"], KINDS["nfs"], *peers.installed(*peers.FILE_SYSTEMS), LOCAL], measure_system)
    columns = list(results[LOCAL])
    return Report(
        {
            "peers": peers.note(*peers.FILE_SYSTEMS),
            "large-files": paragraphs(
                f"{SHARDS} files of {checkpoint.mib // SHARDS} MiB, and {pages:,} random reads:", figure_table("", results, columns[:4])
            ),
            "datasets": paragraphs(
                f"{samples.count:,} samples of {SAMPLE_KIB} KiB, with {WORKERS} processes, in samples a second:",
                figure_table("", results, columns[4:7]),
            ),
            "small-files": paragraphs(
                f"{small.count:,} files of {SMALL_BYTES:,} bytes, with {WORKERS} processes, in files a second:",
                figure_table("", results, columns[7:]),
            ),
        }
    )
