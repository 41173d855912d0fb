"""Replayed traces of five real programs beside live runs of those programs. docs/internals/comparison.md describes the method."""

import json
from pathlib import Path

from cluster import Cluster
from harness import KINDS, Bench, Report, duration, log, table
from trace_programs import PROGRAMS


def rows(bench: Bench, cluster: Cluster, name: str, folder: Path) -> list[list[str]]:
    source, point, trace = folder / "input", folder / "mount", folder / f"{name}.jsonl"
    source.mkdir()
    point.mkdir()
    command = PROGRAMS[name](source)
    # Before the recording, so that the volumes cannot deduplicate against what it writes.
    cluster.run("compare", "--runs", str(bench.rounds), "--input", source, "--report", folder / "live", "--", *command)

    cluster.run("nfs", "create", name)
    mounted = ["run", "--mount", f"nfs/{name}:{point}"]
    # Copies as `compare --input` does. The recording has a mount of its own, and so starts with empty caches.
    cluster.run(*mounted, "--", "cp", "-RP", "--preserve=mode,timestamps", f"{source}/.", point)
    cluster.run(*mounted, "--record", trace, "--", "env", "-C", point, *command)
    cluster.run("compare", "--simulated", "--no-faults", "--trace", trace, "--report", folder / "replay")

    live = {
        (run["region"], run["kind"]): run["wall_ms"] for run in json.loads((folder / "live/report.json").read_text())["program"]["runs"]
    }
    result = []
    for replay in json.loads((folder / "replay/report.json").read_text())["verdict"]["passes"]:
        for kind, title in KINDS.items():
            measured, predicted = live[replay["region"], kind], replay[f"{kind}_ms"]
            times = [duration(measured / 1000), duration(predicted / 1000), f"{100 * (predicted / measured - 1):+.0f} %"]
            result.append([name, replay["region"], title, *times])
    return result


def measure(bench: Bench) -> Report:
    result = []
    with Cluster(bench, regions=3, delays=True) as cluster:
        for name in list(PROGRAMS)[: bench.size(len(PROGRAMS), quick=1)]:
            log(f"  running and recording {name}")
            with bench.directory() as folder:
                result += rows(bench, cluster, name, folder)
    return Report({"replays": table(["Program", "Region", "Kind", "Live", "Replayed", "Error"], result)})
