"""Compares replayed traces of five real programs with live runs of those programs, and prints a Markdown table.

Each program runs on both kinds of file system from every region of a default local cluster. It is also recorded once, on a network file
system in the primary region, and the simulator replays that trace. An error is positive if the replay took longer than the live run.
Needs FUSE, git, tar, sqlite3, and the Python packages numpy and safetensors.
"""

import argparse
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from trace_programs import PROGRAMS

EVEN_FACTOR = 1.1  # Reports name no winner below this factor.
COLUMNS = ["Program", "Region", "Live NFS", "Live volume", "Replayed NFS", "Replayed volume", "NFS error", "Volume error", "Same winner"]

Times = tuple[float, float]  # Milliseconds on the network file system and on the volume.


def run(*command: str | Path) -> None:
    result = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if result.returncode != 0:
        sys.exit(f"`{' '.join(map(str, command))}` exited with code {result.returncode}:\n{result.stdout}")


@contextlib.contextmanager
def running_cluster(atoll: str) -> Iterator[None]:
    with tempfile.TemporaryDirectory(prefix="atoll-traces-") as scratch:
        os.environ["ATOLL_CLUSTER"] = f"{scratch}/cluster"
        try:
            run(atoll, "up", "--detach")
            yield
        finally:
            run(atoll, "down")


def measure(atoll: str, name: str, folder: Path, runs: int) -> None:
    """Writes the input, the live report and the trace to `folder`, replacing those of an earlier run."""
    if folder.exists():
        shutil.rmtree(folder)
    source, point = folder / "input", folder / "mount"
    source.mkdir(parents=True)
    command = PROGRAMS[name](source)
    # Before the recording, so that the volumes cannot deduplicate against what it writes.
    run(atoll, "compare", "--runs", str(runs), "--input", source, "--report", folder / "live", "--", *command)

    point.mkdir()
    run(atoll, "nfs", "create", name)
    mounted = [atoll, "run", "--mount", f"nfs/{name}:{point}"]
    # Copies as `compare --input` does. The recording has a mount of its own, and so starts with empty caches.
    run(*mounted, "--", "cp", "-RP", "--preserve=mode,timestamps", f"{source}/.", point)
    run(*mounted, "--record", folder / f"{name}.jsonl", "--", "env", "-C", point, *command)
    point.rmdir()


def live_times(folder: Path) -> dict[str, Times]:
    runs = json.loads((folder / "live/report.json").read_text())["program"]["runs"]
    wall = {(entry["region"], entry["kind"]): entry["wall_ms"] for entry in runs}
    # The report starts with the farthest region.
    return {region: (wall[region, "nfs"], wall[region, "volume"]) for region, _ in reversed(wall)}


def replayed_times(atoll: str, name: str, folder: Path) -> dict[str, Times]:
    run(atoll, "compare", "--simulated", "--no-faults", "--trace", folder / f"{name}.jsonl", "--report", folder / "replay")
    passes = json.loads((folder / "replay/report.json").read_text())["verdict"]["passes"]
    return {entry["region"]: (entry["nfs_ms"], entry["volume_ms"]) for entry in passes}


def winner(times: Times) -> str:
    nfs, volume = times
    return "even" if max(times) < EVEN_FACTOR * min(times) else "NFS" if nfs < volume else "volume"


def duration(milliseconds: float) -> str:
    return f"{milliseconds:.0f} ms" if milliseconds < 1000 else f"{milliseconds / 1000:.2f} s"


def cells(live: Times, replayed: Times | None) -> list[str]:
    if replayed is None:
        return [*map(duration, live), *"-----"]
    errors = [f"{100 * (predicted / measured - 1):+.0f} %" for predicted, measured in zip(replayed, live, strict=True)]
    agreement = f"yes: {winner(live)}" if winner(live) == winner(replayed) else f"no: {winner(live)} live, {winner(replayed)} replayed"
    return [*map(duration, live + replayed), *errors, agreement]


def print_row(row: list[str]) -> None:
    print("|", " | ".join(row), "|", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", type=os.path.abspath, help="path of the atoll program")
    parser.add_argument("--only", choices=PROGRAMS, action="append", help="measure only this program; repeatable")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep inputs, traces and reports in DIR/PROGRAM, which is replaced")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--runs", type=int, choices=range(1, 21), metavar="N", help="live runs for each kind and region (default 3)")
    mode.add_argument("--replay-only", action="store_true", help="reuse the traces and live reports of --keep; starts no cluster")
    options = parser.parse_args()
    if options.replay_only and not options.keep:
        parser.error("--replay-only needs --keep with the directory of an earlier run")
    names = list(dict.fromkeys(options.only or PROGRAMS))
    for variable in [variable for variable in os.environ if variable.startswith("ATOLL_")]:
        del os.environ[variable]

    with tempfile.TemporaryDirectory(prefix="atoll-traces-") as scratch:
        root = (options.keep or Path(scratch)).resolve()
        for name in names:
            folder = root / name
            if options.replay_only:
                for path in [folder / f"{name}.jsonl", folder / "live/report.json"]:
                    if not path.exists():
                        parser.error(f"{path} is missing; run without --replay-only first")
            elif folder.exists() and not (folder / "live").is_dir():
                parser.error(f"{folder} exists and holds no earlier run; remove it, or choose another --keep")
        if not options.replay_only:
            with running_cluster(options.atoll):
                for name in names:
                    print(f"running and recording {name}", file=sys.stderr, flush=True)
                    measure(options.atoll, name, root / name, options.runs or 3)
        print_row(COLUMNS)
        print_row(["---"] * 2 + ["---:"] * 6 + ["---"])
        for name in names:
            replayed = replayed_times(options.atoll, name, root / name)
            for region, live in live_times(root / name).items():
                print_row([name, region, *cells(live, replayed.get(region))])


if __name__ == "__main__":
    main()
