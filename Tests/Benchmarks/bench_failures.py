"""Measures how long each fault pauses the writes to a mounted network file system and a mounted volume. Needs root, FUSE, ip and nft.

Every measurement has a new local cluster of three regions with three nodes each, in a network namespace that the script creates.
A write creates a file of 100 kB and syncs it; on the volume it also commits. A pause is the time between two completed writes.
The run fails if a call returns an error, or if an acknowledged file does not read back exactly.

The table goes to standard output, and the progress to standard error.
"""

import argparse
import contextlib
import ctypes
import hashlib
import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import FrameType
from typing import Any

REGIONS = ["us-east-1", "eu-west-1", "ap-northeast-1"]
HOME, REMOTE = REGIONS[0], REGIONS[2]
NODES_PER_REGION = 3
KINDS = {"nfs": "Network file system", "volume": "Volume"}
FILE_BYTES = 100_000
WRITE_INTERVAL_S = 0.1
SLOW_WRITE_S = 2  # Writes count as interrupted after this time without one.
WARM_UP_S = 2
STEADY_S = 5  # A fault is cleared after this time of uninterrupted writes.
TIMEOUT_S = 120
CLONE_NEWNET = 0x40000000

Node = dict[str, Any]
Target = tuple[str, ...]  # A node's name, or two regions.


class Failure(Exception):
    pass


def log(message: str) -> None:
    print(time.strftime("%T"), message, file=sys.stderr, flush=True)


def run(*command: str | Path, variables: dict[str, str] | None = None, check: bool = True) -> str:
    """Lets the command finish if the script is interrupted: `atoll down` would miss the nodes that a killed `atoll up` was starting."""
    with subprocess.Popen(
        command, env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        try:
            output, errors = process.communicate(timeout=TIMEOUT_S)
        except SystemExit:
            process.communicate(timeout=TIMEOUT_S)
            raise
        finally:
            process.kill()
    if check and process.returncode != 0:
        raise Failure(f"`{' '.join(map(str, command))}` failed: {errors.strip()}")
    return str(output)


def wait_until(condition: Callable[[], object], expected: str, timeout_s: float = TIMEOUT_S) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {timeout_s} s waiting for {expected}")
        time.sleep(0.1)


def enter_network_namespace() -> None:
    """Keeps the firewall rules and the nodes' ports off the host's network."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise Failure(f"cannot create a network namespace: {os.strerror(ctypes.get_errno())}; run as root")
    run("ip", "link", "set", "lo", "up")


class Cluster:
    """A local cluster with one file system of each kind. Each is named after its kind."""

    def __init__(self, program: str, scratch: Path) -> None:
        self.scratch, self._program = scratch, program
        self._variables = {name: value for name, value in os.environ.items() if not name.startswith("ATOLL_")}
        self._variables |= {
            "ATOLL_CLUSTER": str(scratch / "cluster"),
            "ATOLL_MOUNT_RECORDS": str(scratch / "records"),
            "ATOLL_MOUNT_JOURNALS": str(scratch / "journals"),
        }
        self._groups: dict[str, int] = {}
        self.nodes: dict[str, Node] = {}
        self.leaders: dict[str, Node] = {}

    def run(self, *arguments: str | Path, check: bool = True) -> str:
        return run(self._program, *arguments, variables=self._variables, check=check)

    def start(self) -> None:
        self.run("up", "--detach", "--map", "aws", "--regions", ",".join(REGIONS), "--nodes-per-region", str(NODES_PER_REGION))
        for kind in KINDS:
            self.run(kind, "create", kind, "--region", HOME)
            self._groups[kind] = json.loads(self.run(kind, "list", "--json"))["filesystems"][0]["group"]
        self.settle()

    def settle(self) -> None:
        """Waits until the cluster is healthy and both leaders are in the home region. Updates `nodes` and `leaders`."""
        wait_until(self._is_settled, f"a healthy cluster with both leaders in {HOME}")

    def _is_settled(self) -> bool:
        status = json.loads(self.run("status", "--json", check=False) or "{}")
        if not status or any(status[problems] for problems in ("outages", "partial_faults", "faults")):
            return False
        if any(node["state"] != "ready" for node in status["nodes"]):
            return False
        self.nodes = {node["name"]: node for node in status["nodes"]}
        for kind, group in self._groups.items():
            replicas = [replica for node in status["nodes"] for replica in node["groups"] if replica["group"] == group]
            leaders = {replica["leader"] for replica in replicas}
            if len(leaders) != 1 or None in leaders or any(len(replica["voters"]) != 3 for replica in replicas):
                return False
            self.leaders[kind] = self._node(leaders.pop())
        return all(leader["region"] == HOME for leader in self.leaders.values())

    def _node(self, number: int) -> Node:
        return next(node for node in self.nodes.values() if node["id"] == number)

    def leading(self, kind: str) -> Node:
        """The node that leads in the highest term now."""
        nodes = json.loads(self.run("status", "--json", check=False))["nodes"]
        replicas = [replica for node in nodes for replica in node["groups"] or [] if replica["group"] == self._groups[kind]]
        return self._node(max((replica["term"], replica["leader"]) for replica in replicas if replica["leader"])[1])

    def _record(self, kind: str) -> dict[str, Any]:
        records = (json.loads(file.read_text()) for file in (self.scratch / "records").glob("*.json"))
        return next((record for record in records if record["source"] == f"{kind}/{kind}"), {})

    def serving(self, kind: str) -> Node:
        """The node that has the mount's session now."""
        return self._node(self._record(kind)["node"])

    @contextlib.contextmanager
    def mounted(self, kind: str, node: Node) -> Iterator[Path]:
        point, output = self.scratch / kind, self.scratch / f"{kind}.log"
        point.mkdir()
        command = [self._program, "mount", f"{kind}/{kind}", str(point), "--foreground", "--end-with-input"]
        command += ["--endpoint", node["endpoints"]["http"], "--token-file", str(self.scratch / "cluster" / "admin-token")]
        with output.open("w") as file:
            mount = subprocess.Popen(command, env=self._variables, stdin=subprocess.PIPE, stdout=file, stderr=file, start_new_session=True)

        def is_ready() -> bool:
            if mount.poll() is not None:
                raise Failure(f"cannot mount {kind}/{kind}")
            return point.is_mount() and len(self._record(kind).get("neighbours", [])) == NODES_PER_REGION

        try:
            wait_until(is_ready, f"the mount of {kind}/{kind}")
            yield point
        except Failure:
            log(f"log of the {kind} mount:\n{output.read_text()[-4000:]}")
            raise
        finally:
            try:
                mount.communicate(timeout=10)
            except subprocess.TimeoutExpired:
                log(f"the {kind} mount did not end within 10 s; killing it")
            finally:
                mount.kill()
                mount.wait()
                run("umount", "--lazy", "--no-canonicalize", "--internal-only", point, check=False)


@contextlib.contextmanager
def running_cluster(program: str) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="atoll-failures-") as scratch:
        cluster = Cluster(program, Path(scratch).resolve())
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.run("down", check=cluster.nodes != {})


@dataclass(frozen=True)
class Pause:
    seconds: float
    has_ended: bool

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s" if self.has_ended else f"Over {int(self.seconds)} s: until the fault was cleared"


class Writer:
    """Writes files to one mount, in a thread."""

    def __init__(self, kind: str, point: Path) -> None:
        self.kind, self._point = kind, point
        self.interval_s = WRITE_INTERVAL_S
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
                self._write(name, content)
                self._digests[name] = hashlib.sha256(content).digest()
                self._completions.append(time.monotonic())
                self._stop.wait(start + self.interval_s - time.monotonic())
        except OSError as error:
            self._error = error

    def _write(self, name: str, content: bytes) -> None:
        with (self._point / name).open("xb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        if self.kind == "volume":
            root = os.open(self._point, os.O_RDONLY)
            try:
                os.fsync(root)  # Commits.
            finally:
                os.close(root)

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

    def longest_pause(self, start: float, end: float) -> Pause:
        times = [moment for moment in self.completions() if moment <= end]
        longest = max((later - earlier for earlier, later in itertools.pairwise(times) if later > start), default=0)
        pending = end - times[-1]
        return Pause(max(longest, pending), has_ended=pending <= SLOW_WRITE_S or pending < longest)

    def verify(self, cluster: Cluster) -> int:
        """Stops, and reads every acknowledged file back from the cluster, past the mount's caches. Returns their number."""
        self._stop.set()
        wait_until(lambda: not self._thread.is_alive(), f"the last write to the {self.kind} mount")
        count, copy = len(self.completions()), cluster.scratch / f"{self.kind}-copy"
        cluster.run(self.kind, "get", self.kind, "/", copy, "--region", HOME)
        for name, digest in self._digests.items():
            if not (copy / name).is_file():
                raise Failure(f"{self.kind}: the acknowledged {name} is missing")
            if hashlib.sha256((copy / name).read_bytes()).digest() != digest:
                raise Failure(f"{self.kind}: the acknowledged {name} has other content")
        return count


Fault = Callable[[Cluster, Target], contextlib.AbstractContextManager[object]]


def no_fault(cluster: Cluster, target: Target) -> contextlib.AbstractContextManager[object]:
    return contextlib.nullcontext()


def injected(subcommand: str, undo: str | None = None) -> Fault:
    """A subcommand of `atoll fault`. It is cleared by `undo` on the same target, or else by `heal`."""

    @contextlib.contextmanager
    def fault(cluster: Cluster, target: Target) -> Iterator[None]:
        clear = [undo, *target] if undo else ["heal"]
        try:
            cluster.run("fault", subcommand, *target)
            yield
        except BaseException:
            cluster.run("fault", *clear, check=False)
            raise
        cluster.run("fault", *clear)

    return fault


def firewalled(*services: str) -> Fault:
    """Drops the packets to and from the ports of these services, or of all."""

    @contextlib.contextmanager
    def fault(cluster: Cluster, target: Target) -> Iterator[None]:
        endpoints = cluster.nodes[target[0]]["endpoints"]
        ports = ", ".join(endpoints[service].rpartition(":")[2] for service in services or endpoints)
        commands = ["add table inet atoll", "add chain inet atoll input { type filter hook input priority 0; }"]
        commands += [f"add rule inet atoll input meta l4proto {{ tcp, udp }} th {side} {{ {ports} }} drop" for side in ("dport", "sport")]
        run("nft", "; ".join(commands))
        try:
            yield
        finally:
            run("nft", "delete table inet atoll")

    return fault


def nothing(cluster: Cluster, kind: str) -> Target:
    return ()


def leader(cluster: Cluster, kind: str) -> Target:
    return (cluster.leading(kind)["name"],)


def mount_node(cluster: Cluster, kind: str) -> Target:
    return (cluster.serving(kind)["name"],)


def link_to_leader(cluster: Cluster, kind: str) -> Target:
    return (cluster.serving(kind)["region"], cluster.leaders[kind]["region"])


@dataclass(frozen=True)
class Row:
    title: str
    fault: Fault
    target: Callable[[Cluster, str], Target]
    region: str = HOME
    earlier_writes: int = 0


ROWS = {
    "none": Row("No fault", no_fault, nothing),
    "disk": Row("The leader's disk stalls", injected("stall"), leader),
    "peers": Row("The mount's node loses its peers", firewalled("peer", "gossip"), mount_node),
    "link": Row("The link between the mount's region and the leader's is cut", injected("partition"), link_to_leader, region=REMOTE),
    "frozen": Row("The mount's node is frozen", injected("pause", "resume"), mount_node),
    "silent": Row("The mount's node is silent", firewalled(), mount_node),
    "killed": Row("The mount's node is killed", injected("kill", "restart"), mount_node),
    "aged": Row("The mount's node is killed after 1,600 commits", injected("kill", "restart"), mount_node, earlier_writes=1600),
}


def node_to_mount(cluster: Cluster, row: Row, kind: str, on_leader: bool) -> Node:
    if on_leader and row.region == HOME:
        return cluster.leaders[kind]
    return next(node for node in cluster.nodes.values() if node["region"] == row.region and node not in cluster.leaders.values())


def age(cluster: Cluster, writers: list[Writer], count: int) -> None:
    """Lets each mount make `count` writes. With link delays, the commits alone would take minutes."""
    cluster.run("up", "--detach", "--map", "none")
    # A sole writer's checkpoint stays small. After another client's commit, it grows with each commit of the mount.
    cluster.run("volume", "put", "volume", __file__, "/other-client", "--region", HOME)
    for writer in writers:
        writer.interval_s = 0

    def is_done() -> bool:
        for writer in writers:
            if len(writer.completions()) >= count:
                writer.interval_s = WRITE_INTERVAL_S
        return all(writer.interval_s > 0 for writer in writers)

    wait_until(is_done, f"{count} writes to each mount", timeout_s=count)
    cluster.run("up", "--detach", "--map", "aws")


def wait_for_writes(writers: list[Writer], seconds: float) -> None:
    start = time.monotonic()
    wait_until(lambda: all(writer.is_steady(start, seconds) for writer in writers), "uninterrupted writes")


def measure(program: str, row: Row, kinds: list[str], limit_s: float, on_leader: bool) -> dict[str, Pause]:
    """Applies the fault to the first kind's target. Returns the pauses of the kinds that have this target."""
    with running_cluster(program) as cluster, contextlib.ExitStack() as stack:
        points = {kind: stack.enter_context(cluster.mounted(kind, node_to_mount(cluster, row, kind, on_leader))) for kind in KINDS}
        writers = [stack.enter_context(Writer(kind, point)) for kind, point in points.items()]
        if row.earlier_writes:
            age(cluster, writers, row.earlier_writes)
        wait_for_writes(writers, WARM_UP_S)
        cluster.settle()

        target = row.target(cluster, kinds[0])
        hit = [writer for writer in writers if writer.kind in kinds and row.target(cluster, writer.kind) == target]
        for writer in hit:
            serving, leading = cluster.serving(writer.kind), cluster.leaders[writer.kind]
            log(f"  {writer.kind}: mounted on {serving['name']}, led by {leading['name']}; fault at {' and '.join(target) or 'no node'}")
            if serving["region"] != row.region or (serving == leading) != (on_leader and row.region == HOME):
                raise Failure(f"the {writer.kind} mount or its leader moved before the fault; run the row again on an idle machine")

        start = time.monotonic()
        with row.fault(cluster, target):
            applied = time.monotonic()
            while time.monotonic() < applied + limit_s and not all(writer.is_steady(applied, STEADY_S) for writer in hit):
                time.sleep(0.1)
            end = time.monotonic()
            pauses = {writer.kind: writer.longest_pause(start, end) for writer in hit}
            for writer in hit:
                if (
                    row.target in (mount_node, leader)
                    and writer.is_steady(applied, STEADY_S)
                    and row.target(cluster, writer.kind) == target
                ):
                    raise Failure(f"the fault had no effect: {target[0]} still serves {writer.kind}/{writer.kind}")

        wait_for_writes(writers, 0)
        count = sum(writer.verify(cluster) for writer in writers)
        log(f"  {'; '.join(f'{kind}: {pause}' for kind, pause in pauses.items())}; {count} files read back")
        return pauses


def interrupt(number: int, frame: FrameType | None) -> None:
    """Unwinds the stack. A second signal must not interrupt the cleanup."""
    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(each, signal.SIG_IGN)
    sys.exit(128 + number)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", help="the path of atoll")
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS), help="the faults to measure (default: all)")
    parser.add_argument("--limit", type=float, default=45, metavar="SECONDS", help="clear a fault after this time at most (default: 45)")
    parser.add_argument("--on-leader", action="store_true", help="mount each file system on its leader, so that a fault adds an election")
    arguments = parser.parse_args()
    if arguments.limit < STEADY_S:
        parser.error(f"--limit must be at least {STEADY_S}")
    for tool in (arguments.program, "ip", "nft"):
        if not shutil.which(tool):
            parser.error(f"cannot find the program {tool}")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)

    enter_network_namespace()
    lines = [f"| Fault | {' | '.join(KINDS.values())} |", "|---|---|---|"]
    try:
        for row in (ROWS[name] for name in arguments.rows):
            log(row.title)
            pauses: dict[str, Pause] = {}
            while kinds := [kind for kind in KINDS if kind not in pauses]:
                pauses |= measure(arguments.program, row, kinds, arguments.limit, arguments.on_leader)
            lines.append(f"| {row.title} | {' | '.join(str(pauses[kind]) for kind in KINDS)} |")
    finally:
        print("\n".join(lines))


if __name__ == "__main__":
    try:
        main()
    except (Failure, subprocess.TimeoutExpired) as failure:
        sys.exit(f"bench_failures.py: {failure}")
