"""How long a fault of one node or link pauses the writes to a mount of each kind.

The part fails if a call returns an error, or if an acknowledged file does not read back exactly.
"""

import contextlib
import hashlib
import itertools
import json
import os
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from cluster import HOME, REMOTE, Cluster
from harness import KINDS, Bench, Failure, Report, log, paragraphs, table, wait_until
from workloads import commit, write

NODES_PER_REGION = 3
FILE_BYTES = 100_000
WRITE_INTERVAL_S = 0.1
SLOW_WRITE_S = 2  # Writes count as interrupted after this time without one.
WARM_UP_S = 2
STEADY_S = 5  # A fault is cleared after this time of uninterrupted writes.

Target = tuple[str, ...]  # A node's name, or two regions.


class Writer:
    """Writes files to one mount, in a thread."""

    def __init__(self, kind: str, point: Path) -> None:
        self.kind, self._point = kind, point
        self._digests: dict[str, bytes] = {}
        self._completions: list[float] = []
        self._error: OSError | None = None
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._write_until_stopped, daemon=True)

    def __enter__(self) -> "Writer":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(SLOW_WRITE_S)

    def _write_until_stopped(self) -> None:
        try:
            while not self._stop.is_set():
                name, content, start = f"file-{len(self._digests)}", os.urandom(FILE_BYTES), time.monotonic()
                write(self._point / name, [content])
                if self.kind == "volume":
                    commit(self._point)
                self._digests[name] = hashlib.sha256(content).digest()
                self._completions.append(time.monotonic())
                self._stop.wait(start + WRITE_INTERVAL_S - time.monotonic())
        except OSError as error:
            self._error = error

    def completions(self) -> list[float]:
        """The time at which each write completed. Raises if a call has failed."""
        if self._error:
            raise Failure(f"a write to the {self.kind} mount failed: {self._error}")
        return self._completions.copy()

    def is_steady(self, since: float, seconds: float) -> bool:
        """Whether writes have completed without interruption for the last `seconds`, all of them after `since`."""
        times = [*(moment for moment in self.completions() if moment > since), time.monotonic()]
        resumed = max((end for start, end in itertools.pairwise(times) if end - start > SLOW_WRITE_S), default=times[0])
        return len(times) > 1 and times[-2] - resumed >= seconds

    def longest_pause(self, since: float) -> float:
        return max(later - earlier for earlier, later in itertools.pairwise(self.completions()) if later > since)

    def verify(self, cluster: Cluster) -> None:
        """Stops, and reads every acknowledged file back from the cluster, past the mount's caches."""
        self._stop.set()
        wait_until(lambda: not self._thread.is_alive(), f"the last write to the {self.kind} mount")
        self.completions()
        copy = cluster.scratch / f"{self.kind}-copy"
        cluster.run(self.kind, "get", self.kind, "/", copy, "--region", HOME)
        for name, digest in self._digests.items():
            if not (copy / name).is_file() or hashlib.sha256((copy / name).read_bytes()).digest() != digest:
                raise Failure(f"{self.kind}: the acknowledged {name} is missing, or has other content")


def mount_record(kind: str) -> dict[str, Any]:
    records = (json.loads(file.read_text()) for file in Path(os.environ["ATOLL_MOUNT_RECORDS"]).glob("*.json"))
    return next((record for record in records if record["source"] == f"{kind}/{kind}"), {})


def leader(cluster: Cluster, kind: str) -> Target:
    return (cluster.leader(kind)["name"],)


def mount_node(cluster: Cluster, kind: str) -> Target:
    return (cluster.node(mount_record(kind)["node"])["name"],)


def link_to_leader(cluster: Cluster, kind: str) -> Target:
    return (REMOTE, HOME)


@dataclass(frozen=True)
class Fault:
    #: The subcommand of `atoll fault`.
    command: str
    target: Callable[[Cluster, str], Target]
    #: The subcommand that clears it on the same target, if that is not `heal`.
    undo: str | None = None
    #: Of the mounts.
    region: str = HOME


KILLED = "The mount's node is killed"
FAULTS = {
    KILLED: Fault("kill", mount_node, undo="restart"),
    "The mount's node is frozen": Fault("pause", mount_node, undo="resume"),
    "The leader's disk stalls": Fault("stall", leader),
    "The link between the mount's region and the leader's is cut": Fault("partition", link_to_leader, region=REMOTE),
}


def wait_for_writes(writers: list[Writer], seconds: float) -> None:
    start = time.monotonic()
    wait_until(lambda: all(writer.is_steady(start, seconds) for writer in writers), "uninterrupted writes")


def pauses_under(bench: Bench, fault: Fault, kinds: list[str]) -> dict[str, float]:
    """Applies the fault to the first kind's target. Returns the pauses of those of `kinds` that have this target."""
    with Cluster(bench, *KINDS, regions=3, nodes=NODES_PER_REGION, delays=True) as cluster, contextlib.ExitStack() as stack:
        leaders = [cluster.leader(kind) for kind in KINDS]
        node = next(node for node in cluster.nodes if node["region"] == fault.region and node not in leaders)
        writers = [stack.enter_context(Writer(kind, stack.enter_context(cluster.mounted(kind, node=node)))) for kind in KINDS]
        wait_until(lambda: all(len(mount_record(kind).get("neighbours", [])) == NODES_PER_REGION for kind in KINDS), "the mounts' nodes")
        wait_for_writes(writers, WARM_UP_S)
        cluster.settle()
        if any(mount_node(cluster, kind) != (node["name"],) or leader(cluster, kind) == (node["name"],) for kind in KINDS):
            raise Failure("a mount or a leader moved before the fault; repeat this part on an idle machine")

        target = fault.target(cluster, kinds[0])
        hit = [writer for writer in writers if writer.kind in kinds and fault.target(cluster, writer.kind) == target]
        start = time.monotonic()
        cluster.run("fault", fault.command, *target)
        wait_for_writes(hit, STEADY_S)
        pauses = {writer.kind: writer.longest_pause(start) for writer in hit}
        if fault.target is not link_to_leader and any(fault.target(cluster, writer.kind) == target for writer in hit):
            raise Failure(f"the fault had no effect: {target[0]} still serves")
        cluster.run("fault", *([fault.undo, *target] if fault.undo else ["heal"]))

        wait_for_writes(writers, 0)
        for writer in writers:
            writer.verify(cluster)
        return pauses


def measure(bench: Bench) -> Report:
    pauses: dict[str, dict[str, float]] = {title: {} for title in FAULTS}
    for title, fault in FAULTS.items():
        while kinds := [kind for kind in KINDS if kind not in pauses[title]]:
            pauses[title] |= pauses_under(bench, fault, kinds)
        log(f"  {title}: " + ", ".join(f"{kind} {seconds:.1f} s" for kind, seconds in pauses[title].items()))
    block = paragraphs(
        f"Up to {1 / WRITE_INTERVAL_S:.0f} files of {FILE_BYTES // 1000} kB a second, and one run for each fault:",
        table(["Fault", *KINDS.values()], ([title, *(f"{row[kind]:.1f} s" for kind in KINDS)] for title, row in pauses.items())),
    )
    killed, others = max(pauses.pop(KILLED).values()), max(max(row.values()) for row in pauses.values())
    headline = (
        f"With three nodes a region, a killed node [paused a writing mount](docs/benchmarks.md#pauses-under-faults) for {killed:.1f} s.\n"
        f"A frozen node, a stalled disk or a cut link paused it for at most {others:.1f} s."
    )
    return Report({"faults": block}, headline)
