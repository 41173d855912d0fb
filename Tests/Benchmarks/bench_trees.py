"""Measures trees of small files on a local cluster of its own. Usage (root): bench_trees.py ATOLL PART [--files N].

Parts: `transfer` (put and get), `git` (git status in a new mount) and `scale` (memory, mount time and elections).
"""

import argparse
import contextlib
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

FILES_PER_DIRECTORY = 100
FILE_BYTES = 3000
SETTLE_SECONDS = 15  # A node returns free memory to the kernel after 5 to 10 idle seconds.


def run(*command: str | Path) -> float:
    """Returns the seconds that the command took."""
    start = time.perf_counter()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return time.perf_counter() - start


def drop_caches() -> None:
    os.sync()
    Path("/proc/sys/vm/drop_caches").write_text("3")


def make_tree(root: Path, files: int) -> Path:
    for number in range(files):
        directory = f"{root}/d{number // FILES_PER_DIRECTORY}"
        if number % FILES_PER_DIRECTORY == 0:
            os.makedirs(directory)
        with open(f"{directory}/file-{number}.dat", "wb", 0) as file:
            file.write(os.urandom(FILE_BYTES))
    os.sync()
    return root


class Cluster:
    """Three nodes, in three regions for a volume and in one for a network file system, with a file system named `bench`."""

    def __init__(self, program: str, scratch: Path, kind: str) -> None:
        self.program, self.kind = program, kind
        self.directory = scratch / f"cluster-{kind}"

    def __enter__(self) -> "Cluster":
        os.environ["ATOLL_CLUSTER"] = str(self.directory)
        shape = ["--regions", "a,b,c"] if self.kind == "volume" else ["--regions", "a", "--nodes-per-region", "3"]
        run(self.program, "up", "--detach", "--map", "none", *shape)
        run(self.program, self.kind, "create", "bench")
        return self

    def __exit__(self, *_: object) -> None:
        run(self.program, "down")

    def nodes(self) -> list[dict[str, Any]]:
        return list(json.loads(subprocess.check_output([self.program, "status", "--json"]))["nodes"])

    def memory(self, field: str) -> list[int]:
        """A field of /proc/PID/status for each node, in bytes."""
        texts = [Path(f"/proc/{node['pid']}/status").read_text() for node in self.nodes()]
        return [int(text.split(f"{field}:")[1].split()[0]) * 1024 for text in texts]

    def restart_with_smallest_cache(self) -> float:
        """A chunk cache fills whatever the number of files, and would hide their cost. Returns the seconds that starting took."""
        run(self.program, "down")
        for config in self.directory.glob("nodes/*/config.yaml"):
            config.write_text(re.sub(r"cache_bytes: \d+", f"cache_bytes: {16 << 20}", config.read_text()))
        return run(self.program, "up", "--detach")

    def terms(self) -> int:
        """The sum of the Raft terms on the first node. Every election raises it."""
        token = (self.directory / "admin-token").read_text().strip()
        url = f"http://{self.nodes()[0]['endpoints']['http']}/v1/status"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})) as response:
            return sum(int(group["term"]) for group in json.load(response)["groups"])

    @contextlib.contextmanager
    def mounted(self, point: Path) -> Iterator[float]:
        """Yields the seconds that mounting took."""
        point.mkdir(exist_ok=True)
        seconds = run(self.program, "mount", f"{self.kind}/bench", point, "--region", "a")
        try:
            yield seconds
        finally:
            run(self.program, "unmount", point)


def transfer(program: str, scratch: Path, files: int) -> None:
    tree = make_tree(scratch / "tree", files)
    for kind in ["volume", "nfs"]:
        with Cluster(program, scratch, kind):
            put = run(program, kind, "put", "bench", tree, "/tree")
            again = run(program, kind, "put", "bench", tree, "/tree", *(["--force"] if kind == "volume" else []))
            get = run(program, kind, "get", "bench", "/tree", scratch / kind)
            run("diff", "-r", tree, next((scratch / kind).rglob("d0")).parent)
            print(f"{kind}: put {put:.1f} s, put again {again:.1f} s, get {get:.1f} s", flush=True)


def git(program: str, scratch: Path, files: int) -> None:
    def fill(root: Path) -> None:
        make_tree(root, files)
        run("git", "-C", root, "init", "--quiet")
        # One pack instead of a loose object for each file, as after a clone.
        run("git", "-C", root, "-c", "core.bigFileThreshold=1", "add", ".")
        run("git", "-C", root, "-c", "user.name=Bench", "-c", "user.email=bench@example.org", "commit", "--quiet", "-m", "Add files")

    def status(root: Path) -> float:
        drop_caches()
        return run("git", "-C", root, "status", "--porcelain")

    local, point = scratch / "local", scratch / "mount"
    fill(local)
    with Cluster(program, scratch, "volume") as cluster:
        with cluster.mounted(point):
            fill(point)
        for _ in range(3):
            with cluster.mounted(point):
                volume, disk = status(point), status(local)
            print(f"git status: volume {volume:.2f} s, local disk {disk:.2f} s, ratio {volume / disk:.1f}", flush=True)


def scale(program: str, scratch: Path, files: int) -> None:
    tree, point = make_tree(scratch / "tree", files), scratch / "mount"
    with Cluster(program, scratch, "volume") as cluster:
        cluster.restart_with_smallest_cache()
        run(program, "volume", "ls", "bench")
        with cluster.mounted(point) as empty:
            idle, idle_peak, terms = cluster.memory("RssAnon"), cluster.memory("VmHWM"), cluster.terms()
        put = run(program, "volume", "put", "bench", tree, "/tree", "--wait", "all")
        collect = run(program, "gc")
        time.sleep(SETTLE_SECONDS)
        with cluster.mounted(point) as full:
            print(f"put {put:.1f} s, gc {collect:.1f} s, elections {cluster.terms() - terms}", flush=True)
            print(f"mount: empty {empty:.3f} s, full {full:.3f} s", flush=True)
        print("bytes per file at the peak:", per_file(cluster.memory("VmHWM"), idle_peak, files))
        print("bytes per file afterwards:", per_file(cluster.memory("RssAnon"), idle, files), flush=True)
        start = cluster.restart_with_smallest_cache()
        run(program, "volume", "ls", "bench", "/tree")
        time.sleep(SETTLE_SECONDS)
        print(f"bytes per file after a restart of {start:.1f} s:", per_file(cluster.memory("RssAnon"), idle, files), flush=True)


def per_file(used: list[int], idle: list[int], files: int) -> list[int]:
    return [(after - before) // files for after, before in zip(used, idle, strict=True)]


def main() -> None:
    parts = {"transfer": (transfer, 50_000), "git": (git, 100_000), "scale": (scale, 1_000_000)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("part", choices=parts)
    parser.add_argument("--files", type=int)
    arguments = parser.parse_args()
    measure, files = parts[arguments.part]
    with tempfile.TemporaryDirectory() as scratch:
        measure(os.path.abspath(arguments.program), Path(scratch), arguments.files or files)


if __name__ == "__main__":
    main()
