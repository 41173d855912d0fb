"""The local cluster that the benchmarks measure."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import WAIT_S, Bench, Failure, log, run, wait_until

REGIONS = ["us-east-1", "eu-west-1", "ap-northeast-1"]
HOME, REMOTE = REGIONS[0], REGIONS[2]

Node = dict[str, Any]


class Cluster:
    """Runs for the length of a `with` block, and is then the cluster of every command and of the SDK.

    It has one file system of each of `kinds`, named after its kind, whose primary region is `HOME`.
    """

    def __init__(self, bench: Bench, *kinds: str, regions: int = 1, nodes: int = 1, delays: bool = False) -> None:
        self._bench, self._kinds, self._stack = bench, kinds, contextlib.ExitStack()
        self._shape = ["--regions", ",".join(REGIONS[:regions]), "--nodes-per-region", str(nodes), "--map", "aws" if delays else "none"]

    def __enter__(self) -> "Cluster":
        with contextlib.ExitStack() as stack:
            self.scratch = stack.enter_context(self._bench.directory())
            os.environ["ATOLL_CLUSTER"] = str(self.scratch / "cluster")
            stack.callback(self.run, "down", check=False)
            self.run("up", "--detach", *self._shape)
            self.token_file = self.scratch / "cluster/admin-token"
            self.authorization = {"Authorization": f"Bearer {self.token_file.read_text().strip()}"}
            self.filesystems: dict[str, dict[str, Any]] = {}
            for kind in self._kinds:
                self.run(kind, "create", kind, "--region", HOME)
                self.filesystems[kind] = json.loads(self.run(kind, "list", "--json"))["filesystems"][0]
            self.settle()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def run(self, *arguments: str | Path, check: bool = True) -> str:
        return run(self._bench.program, *arguments, check=check)

    def settle(self) -> None:
        """Waits until the cluster is healthy, and each file system has all its voters and a leader in `HOME`. Updates `nodes`."""
        wait_until(self._is_settled, f"a healthy cluster with its leaders in {HOME}")

    def _is_settled(self) -> bool:
        status = json.loads(self.run("status", "--json", check=False) or "{}")
        if not status or any(status[problems] for problems in ("outages", "partial_faults", "faults")):
            return False
        self.nodes: list[Node] = status["nodes"]
        if any(node["state"] != "ready" for node in self.nodes):
            return False
        for kind in self._kinds:
            replicas = self._replicas(self.nodes, kind)
            leaders = {replica["leader"] for replica in replicas}
            if len(leaders) != 1 or None in leaders or self.node(leaders.pop())["region"] != HOME:
                return False
            if any(len(replica["voters"]) < min(3, len(self.nodes)) for replica in replicas):
                return False
        return True

    def _replicas(self, nodes: list[Node], kind: str) -> list[dict[str, Any]]:
        return [replica for node in nodes for replica in node["groups"] or [] if replica["group"] == self.filesystems[kind]["group"]]

    def node(self, number: int) -> Node:
        return next(node for node in self.nodes if node["id"] == number)

    def leader(self, kind: str) -> Node:
        """The node that leads in the highest term now."""
        replicas = self._replicas(json.loads(self.run("status", "--json", check=False))["nodes"], kind)
        return self.node(max((replica["term"], replica["leader"]) for replica in replicas if replica["leader"])[1])

    @contextlib.contextmanager
    def mounted(self, kind: str, *options: str | Path, node: Node | None = None) -> Iterator[Path]:
        """Yields a new mount through `node`, by default the first."""
        point = Path(tempfile.mkdtemp(prefix="mount-", dir=self.scratch))
        command: list[str | Path] = [self._bench.program, "mount", f"{kind}/{kind}", point, "--foreground", "--end-with-input", *options]
        command += ["--endpoint", (node or self.nodes[0])["endpoints"]["http"], "--token-file", self.token_file]
        output = point.with_suffix(".log")
        with output.open("w") as file, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file, stderr=file) as mount:
            try:
                wait_until(lambda: mount.poll() is not None or point.is_mount(), f"the mount of {kind}/{kind}", 0.02)
                if mount.poll() is not None:
                    raise Failure(f"cannot mount {kind}/{kind}")
                yield point
                self.run("unmount", point)
            except BaseException:
                log(f"log of the {kind} mount:\n{output.read_text()[-4000:]}")
                mount.kill()
                run("umount", "--lazy", "--no-canonicalize", "--internal-only", point, check=False)
                raise

    def get(self, node: Node, path: str) -> str:
        request = urllib.request.Request(f"http://{node['endpoints']['http']}{path}", headers=self.authorization)
        with urllib.request.urlopen(request, timeout=WAIT_S) as response:
            return str(response.read().decode())

    def total(self, metric: str) -> float:
        """The sum of a metric over all nodes and labels."""
        text = "\n".join(self.get(node, "/metrics") for node in self.nodes)
        return sum(map(float, re.findall(rf"^{metric}(?:\{{.*\}})? (\S+)$", text, re.MULTILINE)))

    def wait_for_copies(self) -> None:
        """A commit waits only for a majority. A node's watch reports the volume's newest version once its region has all of it."""
        volume = f"/v1/filesystems/{self.filesystems['volume']['id']}"
        newest = json.loads(self.get(self.nodes[0], f"{volume}/tree/?depth=0"))["version"]
        watch = f"{volume}/watch?after={newest - 1}"
        wait_until(lambda: all(json.loads(self.get(node, watch))["versions"] for node in self.nodes), f"version {newest} in all regions")
