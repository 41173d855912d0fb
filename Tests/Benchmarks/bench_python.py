"""Measures the SDK beside the command line on a local cluster of its own. Usage: bench_python.py ATOLL [--mib N] [--rounds N]."""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import atoll

# Each transfer is a process of its own, like the command line's, so its time includes starting Python.
TRANSFERS = {
    ("volume", "upload"): "with atoll.Volume.from_name(name).batch_upload() as batch: batch.put_file(local, '/file')",
    ("volume", "download"): "with open(local, 'wb') as file: atoll.Volume.from_name(name).read_file_into_fileobj('/file', file)",
    ("nfs", "upload"): "atoll.NetworkFileSystem.from_name(name).add_local_file(local, '/file')",
    ("nfs", "download"): "with open(local, 'wb') as file: atoll.NetworkFileSystem.from_name(name).read_file_into_fileobj('/file', file)",
}


def run(*command: str | Path) -> tuple[float, float]:
    """Seconds and peak resident MiB."""
    start = time.perf_counter()
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        sys.exit(f"{command} failed with status {process.returncode}")
    return time.perf_counter() - start, usage.ru_maxrss / 1024


def write_random(file: Path, mib: int) -> None:
    """New content each time, so that deduplication saves nothing."""
    with file.open("wb") as output:
        for _ in range(mib):
            output.write(os.urandom(1 << 20))
        os.fsync(output.fileno())


def round_trip(program: str, kind: str, client: str, folder: Path, mib: int) -> dict[str, tuple[float, float]]:
    """Upload and download one file, on a new cluster so that every measurement starts alike."""
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        original, copy = Path(scratch, "original"), Path(scratch, "copy")
        os.environ["ATOLL_CLUSTER"] = f"{scratch}/cluster"
        write_random(original, mib)
        run(program, "up", "--detach", "--regions", "local", "--map", "none")
        try:
            run(program, kind, "create", "bench")
            commands: dict[str, list[str | Path]]
            if client == "cli":
                commands = {
                    "upload": [program, kind, "put", "bench", original, "/file"],
                    "download": [program, kind, "get", "bench", "/file", copy],
                }
            else:
                commands = {
                    direction: [
                        sys.executable,
                        "-c",
                        f"import atoll, sys\nname, local = sys.argv[1:]\n{TRANSFERS[kind, direction]}",
                        "bench",
                        local,
                    ]
                    for direction, local in (("upload", original), ("download", copy))
                }
            results = {}
            for direction, command in commands.items():
                os.sync()
                results[direction] = run(*command)
            run("cmp", original, copy)
            return results
        finally:
            run(program, "down")


def transfers(program: str, folder: Path, mib: int, rounds: int) -> None:
    print(f"{mib} MiB of random bytes, median of {rounds} rounds")
    print(f"{'':17}{'CLI MiB/s':>10}{'SDK MiB/s':>10}{'SDK/CLI':>9}{'range':>13}{'SDK peak MiB':>14}")
    for kind in ("volume", "nfs"):
        order = [("cli", "sdk")[:: 1 if number % 2 else -1] for number in range(rounds)]
        results = [{client: round_trip(program, kind, client, folder, mib) for client in clients} for clients in order]
        for direction in ("upload", "download"):
            cli, sdk = ([mib / result[client][direction][0] for result in results] for client in ("cli", "sdk"))
            ratios = [ours / theirs for ours, theirs in zip(sdk, cli, strict=True)]
            peak = max(result["sdk"][direction][1] for result in results)
            rates = f"{statistics.median(cli):10.0f}{statistics.median(sdk):10.0f}"
            print(
                f"{kind + ' ' + direction:17}{rates}{statistics.median(ratios):9.2f}{min(ratios):8.2f}-{max(ratios):4.2f}{peak:14.0f}",
                flush=True,
            )


def warm_calls(program: str, folder: Path) -> None:
    os.environ["ATOLL_CLUSTER"] = str(folder / "cluster")
    run(program, "up", "--detach")
    try:
        app = atoll.App("bench")

        @app.function(volumes={str(folder / "mount"): atoll.Volume.from_name("bench", create_if_missing=True)})
        def identity(value: int) -> int:
            return value

        with app.run():
            seconds = []
            for number in range(2001):
                start = time.perf_counter()
                identity.remote(number)
                seconds.append(time.perf_counter() - start)
        first, warm = seconds[0], statistics.quantiles(seconds[1:], n=100)
        print(f"remote() with a volume mounted: first call {first:.2f} s")
        print(f"2,000 warm calls: p50 {warm[49] * 1e3:.2f} ms, p99 {warm[98] * 1e3:.2f} ms")
    finally:
        run(program, "down")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--mib", type=int, default=2048)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    program = os.environ["ATOLL_BINARY"] = os.path.abspath(arguments.program)
    for name in ("ATOLL_ENDPOINT", "ATOLL_ENVIRONMENT", "ATOLL_WORKSPACE", "ATOLL_REGION"):
        os.environ.pop(name, None)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        transfers(program, Path(folder), arguments.mib, arguments.rounds)
        warm_calls(program, Path(folder))


if __name__ == "__main__":
    main()
