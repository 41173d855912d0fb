"""Writers that record which writes were acknowledged, and a check of that record against what a cluster returns."""

import contextlib
import itertools
import random
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx

from clusters import PLAIN_HTTP, wait_for
from runbooks import findings

#: Files of up to 4 KiB travel in the Raft log. Larger ones are stored as chunks.
INLINE = 4_000
SIZES = [INLINE, 40, INLINE, 20_000]


def content(path, size):
    return random.Random(path).randbytes(size)


class Ledger:
    """A new file system, and every write to it. No path is written twice, and a file's content follows from its path and size."""

    def __init__(self, world, kind, name, *options):
        self.world, self.kind, self.name = world, kind, name
        self.id = world.json(kind, "create", name, *options)["id"]
        #: Sizes by path. An attempt that was not acknowledged may have been applied, but only whole.
        self.attempted, self.acknowledged = {}, {}
        self._numbers = itertools.count()

    def put_directory(self, node, count, size):
        directory = f"bulk-{next(self._numbers)}"
        files = {f"{directory}/{number}": size for number in range(count)}
        with tempfile.TemporaryDirectory(dir=self.world.directory) as local:
            Path(local, directory).mkdir()
            for path in files:
                Path(local, path).write_bytes(content(path, size))
            self.attempted.update(files)
            self.world.cli(self.kind, "put", self.name, Path(local, directory), f"/{directory}", node=node)
        self.acknowledged.update(files)

    def fill_log(self, node):
        """Adds 4 MB to the Raft log, so that a new replica needs several appends."""
        for _ in range(5):
            self.put_directory(node, 200, INLINE)

    def write(self, client, node):
        """Tries to store one new file, and returns whether that was acknowledged."""
        number = next(self._numbers)
        path, size = f"{node.name}-{number}", SIZES[number % len(SIZES)]
        self.attempted[path] = size
        try:
            client.put(f"http://{node.address}/v1/filesystems/{self.id}/files/{path}", content=content(path, size)).raise_for_status()
        except httpx.HTTPError:
            return False
        self.acknowledged[path] = size
        return True

    def discrepancies(self, node):
        """Downloads the file system through a node, and describes how it differs from the record."""
        with tempfile.TemporaryDirectory(dir=self.world.directory) as local:
            root = Path(local, "files")
            result = self.world.cli(self.kind, "get", self.name, "/", root, node=node, check=False)
            found = {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}
        subject = f"{self.kind} '{self.name}' through {node.name}"
        if result.returncode != 0:
            return [f"cannot read {subject}: {result.stderr}"]
        wrong = {
            f"of {len(self.acknowledged)} acknowledged files are lost": self.acknowledged.keys() - found.keys(),
            "files were never written": found.keys() - self.attempted.keys(),
            "files differ": {path for path, size in self.attempted.items() if path in found and found[path] != content(path, size)},
        }
        return [f"{subject}: {len(paths)} {problem}, such as {sorted(paths)[:3]}" for problem, paths in wrong.items() if paths]


@contextlib.contextmanager
def writing(world, ledgers):
    """Runs one writer for each file system and region. It uses the region's running nodes in turn, and outlasts any refusal."""
    stopping = threading.Event()
    headers = {"authorization": f"Bearer {world.token}", "atoll-timeout-ms": "5000"}

    def run(ledger, region):
        with httpx.Client(headers=headers, timeout=10, **PLAIN_HTTP) as client:
            for turn in itertools.count():
                nodes = [node for node in world.members(region) if node.is_running]
                is_acknowledged = nodes and ledger.write(client, nodes[turn % len(nodes)])
                if stopping.wait(0.1 if is_acknowledged else 0.3):
                    return

    with ThreadPoolExecutor(len(ledgers) * len(world.regions)) as pool:
        writers = [pool.submit(run, ledger, region) for ledger in ledgers for region in world.regions]
        try:
            yield
        finally:
            stopping.set()
        for writer in writers:
            writer.result()


def wait_for_writes(ledgers):
    targets = {ledger: len(ledger.acknowledged) + len(SIZES) for ledger in ledgers}
    wait_for(lambda: all(len(ledger.acknowledged) >= target for ledger, target in targets.items()), timeout=120)


def verify(world, ledgers):
    """Reads everything through every running node, and consults `doctor`. The writers must have stopped."""
    with ThreadPoolExecutor(3) as pool:
        reads = [pool.submit(ledger.discrepancies, node) for ledger in ledgers for node in world.running]
    problems = [problem for read in reads for problem in read.result()]
    assert not problems, "\n".join(problems)

    def have_applied_the_same():
        groups = [group for node in world.running for group in world.get(node, "/v1/status").json()["groups"]]
        return len({(group["group"], group["applied_index"]) for group in groups}) == len({group["group"] for group in groups})

    report = []

    def is_healthy():
        report[:] = findings(world, node=world.running[0])
        return ("ok", "groups") in {found[:2] for found in report} and all(grade != "wrong" for grade, _, _ in report)

    # Replicas can be compared only at the same log index. An election or a late report of a healed link may still be in progress.
    wait_for(have_applied_the_same, timeout=120)
    try:
        wait_for(is_healthy, timeout=120)
    finally:
        print(*(f"doctor: {': '.join(found)}" for found in report if found[0] != "ok"), sep="\n")
    for ledger in ledgers:
        print(f"{ledger.kind} '{ledger.name}': read {len(ledger.acknowledged)} acknowledged files through {len(world.running)} nodes")
