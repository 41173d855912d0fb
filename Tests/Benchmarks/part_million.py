"""A volume with a million small files: the time to upload and restart it, and the memory that it takes."""

import os
import re
import time
from pathlib import Path

from cluster import Cluster
from harness import MIB, Bench, Report, duration, number, paragraphs, table, timed
from workloads import FILES_PER_DIRECTORY

FILE_BYTES, CACHE_MIB = 3000, 16
SETTLE_S = 15  # A node returns free memory to the kernel after 5 to 10 idle seconds.


def memory(cluster: Cluster, field: str) -> list[int]:
    """A field of /proc/PID/status for each node, in bytes."""
    return [int(Path(f"/proc/{node['pid']}/status").read_text().split(f"{field}:")[1].split()[0]) << 10 for node in cluster.nodes]


def restart(cluster: Cluster) -> float:
    """Returns the seconds until the volume answers. Shrinks the chunk cache, which would hide the memory that the files take."""

    def start() -> None:
        cluster.run("up", "--detach")
        cluster.run("volume", "ls", "volume")

    cluster.run("down")
    for config in cluster.scratch.glob("cluster/nodes/*/config.yaml"):
        config.write_text(re.sub(r"cache_bytes: \d+", f"cache_bytes: {CACHE_MIB * MIB}", config.read_text()))
    seconds = timed(start)
    cluster.settle()
    return seconds


def measure(bench: Bench) -> Report:
    files, tree = bench.size(1_000_000, quick=2000), bench.scratch / "tree"
    for index in range(files):
        directory = tree / f"d{index // FILES_PER_DIRECTORY}"
        if index % FILES_PER_DIRECTORY == 0:
            directory.mkdir(parents=True)
        (directory / f"file-{index}.dat").write_bytes(os.urandom(FILE_BYTES))
    os.sync()
    with Cluster(bench, "volume", regions=3) as cluster:

        def growth(field: str, empty: list[int]) -> str:
            return number(max(now - before for now, before in zip(memory(cluster, field), empty, strict=True)) / files) + " bytes"

        restart(cluster)
        idle, peak = memory(cluster, "RssAnon"), memory(cluster, "VmHWM")
        rows = [["Upload to all regions", duration(timed(cluster.run, "volume", "put", "volume", tree, "/tree", "--wait", "all"))]]
        rows.append(["`atoll gc`", duration(timed(cluster.run, "gc"))])
        time.sleep(bench.size(SETTLE_S, quick=0))
        rows += [["Memory for each file, at the peak", growth("VmHWM", peak)], ["Memory for each file, once idle", growth("RssAnon", idle)]]
        rows.append(["Restart of all nodes", duration(restart(cluster))])
    caption = f"Files of {FILE_BYTES:,} bytes, a chunk cache of {CACHE_MIB} MiB, one run:"
    return Report({"million": paragraphs(caption, table(["", f"{files:,} files"], rows))})
