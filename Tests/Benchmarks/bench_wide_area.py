"""Measures the latency and the wide-area bytes of commits, in three regions of three nodes with the delays of the `aws` map."""

import argparse
import importlib
import os
import re
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "PythonSDKTests"))
clusters, http_api = importlib.import_module("clusters"), importlib.import_module("http_api")
SIZES = [1_000, 100_000, 2 << 20, 32 << 20]


def totals(nodes: list[tuple[str, Any]]) -> tuple[float, float]:
    """The bytes that the nodes store, and those that they have received from other regions."""
    stored = received = 0.0
    for region, api in nodes:
        text = api("GET", f"http://{api.address}/metrics").text
        stored += sum(map(float, re.findall(r"^atoll_chunk_raw_bytes (\S+)$", text, re.MULTILINE)))
        links = re.findall(r'^atoll_link_bytes_in_total\{.*region="(.+?)".*\} (\S+)$', text, re.MULTILINE)
        received += sum(float(count) for source, count in links if source != region)
    return stored, received


def commit(api: Any, volume: str, size: int, remote: list[tuple[str, Any]]) -> tuple[float, float]:
    """The milliseconds of an upload with its commit, and the copies that each remote region receives."""
    data, (stored, received) = os.urandom(size), totals(remote)
    start = time.perf_counter()
    api("PUT", f"{volume}/files/{data[:8].hex()}", content=data)
    elapsed = time.perf_counter() - start
    # Two regions store two copies each, unless the file is inline.
    clusters.wait_for(lambda: size <= 4_096 or totals(remote)[0] >= stored + 4 * size)
    return 1_000 * elapsed, (totals(remote)[1] - received) / 2 / size


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("ATOLL_")]:
        del os.environ[name]
    print("| Program | Durability | Bytes | Median ms | Least ms | Most copies per region |\n|---|---|---|---|---|---|")
    for program in options.programs:
        os.environ["ATOLL_BINARY"] = str(program.resolve())
        with tempfile.TemporaryDirectory() as root, clusters.running_cluster(f"{root}/cluster", nodes_per_region=3, map="aws") as cluster:
            nodes = [(node["region"], http_api.API(node["endpoints"]["http"], cluster.token)) for node in cluster.nodes]
            home, api = nodes[0]
            remote = [node for node in nodes if node[0] != home]
            for durability in ("majority", "all"):
                volume = api.create(durability, durability=durability)
                commit(api, volume, 4 << 20, remote)
                for size in SIZES:
                    times, copies = zip(*(commit(api, volume, size, remote) for _ in range(options.rounds)), strict=True)
                    print(
                        f"| {program} | {durability} | {size:,} | {statistics.median(times):.0f} | {min(times):.0f} | {max(copies):.3f} |"
                    )


if __name__ == "__main__":
    main()
