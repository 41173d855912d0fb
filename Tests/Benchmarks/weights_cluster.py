"""The cluster of bench_weights.py and bench_datasets.py: one file system, its mount, and their traffic and memory."""

import contextlib
import functools
import json
import os
import re
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

REGIONS = ["us-east-1", "eu-west-1", "ap-northeast-1"]
MOUNT_CACHE_MIB = 64  # Not configurable; see docs/reference/bounds.md.
TIMEOUT_S = 600


class Cluster:
    def __init__(self, program: str, scratch: Path, regions: int, kind: str) -> None:
        self.scratch, self.point, self.regions = scratch, scratch / "mount", REGIONS[:regions]
        self._program, self._directory, self._source = program, scratch / "cluster", f"{kind}/bench"
        self._variables = {name: value for name, value in os.environ.items() if not name.startswith("ATOLL_")}
        self._variables["ATOLL_CLUSTER"] = str(self._directory)

    def run(self, *arguments: str | Path) -> str:
        result = subprocess.run([self._program, *arguments], env=self._variables, capture_output=True, text=True, timeout=TIMEOUT_S)
        if result.returncode != 0:
            raise RuntimeError(f"atoll {arguments[0]} failed: {result.stderr}")
        return result.stdout

    @functools.cached_property
    def nodes(self) -> list[dict[str, Any]]:
        return list(json.loads(self.run("status", "--json"))["nodes"])

    @contextlib.contextmanager
    def mounted(self, region: str = REGIONS[0], *options: str, point: Path | None = None) -> Iterator[int]:
        """Mounts the file system, by default on `self.point`, and yields the mount's process id."""
        point = point or self.point
        point.mkdir(exist_ok=True)
        command = [self._program, "mount", self._source, str(point), "--region", region, "--foreground", "--end-with-input", *options]
        with subprocess.Popen(command, env=self._variables, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as mount:
            deadline = time.monotonic() + TIMEOUT_S
            while not point.is_mount():
                if mount.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"cannot mount {self._source} on {point}")
                time.sleep(0.02)
            yield mount.pid
            self.run("unmount", point)

    def wait_for_copies(self) -> None:
        """A commit waits only for a majority. A node's watch reports a version once it is complete in that region."""
        volume = "/v1/filesystems/" + json.loads(self._get(self.nodes[0], "/v1/filesystems"))["filesystems"][0]["id"]
        newest, deadline = json.loads(self._get(self.nodes[0], f"{volume}/tree/?depth=0"))["version"], time.monotonic() + TIMEOUT_S
        for node in self.nodes:
            while not json.loads(self._get(node, f"{volume}/watch?after={newest - 1}"))["versions"]:
                if time.monotonic() > deadline:
                    raise RuntimeError(f"version {newest} did not reach {node['region']} within {TIMEOUT_S} s")

    def bytes_sent(self) -> int:
        metrics = "\n".join(self._get(node, "/metrics") for node in self.nodes)
        return sum(int(float(count)) for count in re.findall(r"^atoll_link_bytes_out_total\{.*\} (\S+)$", metrics, re.MULTILINE))

    def cache_mib(self) -> list[int]:
        configs = [(self._directory / "nodes" / node["name"] / "config.yaml").read_text() for node in self.nodes]
        return [int(re.findall(r"\bcache_bytes: (\d+)", config)[0]) >> 20 for config in configs]

    def _get(self, node: dict[str, Any], path: str) -> str:
        headers = {"Authorization": f"Bearer {(self._directory / 'admin-token').read_text().strip()}"}
        request = urllib.request.Request(f"http://{node['endpoints']['http']}{path}", headers=headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=TIMEOUT_S) as response:
            return str(response.read().decode())


@contextlib.contextmanager
def running_cluster(
    program: str, regions: int, region_map: str = "none", *, kind: str = "volume", nodes_per_region: int = 1
) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="atoll-weights-") as scratch:
        cluster = Cluster(program, Path(scratch), regions, kind)
        try:
            shape = ["--regions", ",".join(cluster.regions), "--nodes-per-region", str(nodes_per_region)]
            cluster.run("up", "--detach", "--map", region_map, *shape)
            cluster.run(kind, "create", "bench")
            yield cluster
        finally:
            cluster.run("down")


def page_cache_mib() -> int:
    return int(Path("/proc/meminfo").read_text().split("\nCached:")[1].split()[0]) >> 10


def peak_mib(pid: int) -> int:
    """A process's peak resident memory since it started."""
    return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10
