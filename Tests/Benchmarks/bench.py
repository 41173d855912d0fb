"""Measures one program on this machine, beside the peers that are installed, and writes docs/benchmarks.md and the README's results.

Without PARTS, the run starts new results. With PARTS, it adds to the saved results if they are of the same program and machine, and
otherwise only prints. The pages are written once the results have every standard part. Needs root and FUSE.
"""

import argparse
import hashlib
import importlib
import json
import os
import platform
import re
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

import peers
from harness import Bench, Failure, Report, log, paragraphs, run
from pages import BENCHMARKS, README, Origin, Results, results_to_extend, write_pages

ROOT = Path(__file__).resolve().parents[2]


class Part(NamedTuple):
    #: MODULE.FUNCTION. Only the part's own process imports it, because some parts need packages that the others do not.
    function: str
    #: Generous: it only ends a part that hangs.
    limit_s: int


STANDARD = {
    "kinds": Part("part_kinds.measure", 480),
    "faults": Part("part_faults.measure", 360),
    "files": Part("part_files.measure", 900),
    "weights": Part("part_weights.measure", 180),
    "scaling": Part("part_scaling.measure", 180),
    "s3": Part("part_servers.measure_s3", 180),
    "nfs": Part("part_servers.measure_nfs", 360),
    "metadata": Part("part_servers.measure_metadata", 120),
    "python": Part("part_python.measure", 180),
}
#: These run only if they are named.
OPTIONAL = {"million": Part("part_million.measure", 1200)}
PRINTED_ONLY = {"replays": Part("part_replays.measure", 3600)}
PARTS = STANDARD | OPTIONAL | PRINTED_ONLY


def origin(program: str, scratch: Path) -> Origin:
    cpu = dict(re.findall(r"^(.+?): +(.*)$", run("env", "LC_ALL=C", "lscpu"), re.MULTILINE))
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    sha = "with" if {"sha_ni", "sha2"} & set(cpu.get("Flags", "").split()) else "without"
    disk = run("findmnt", "--noheadings", "--output", "FSTYPE", "--target", scratch).split()[-1]
    machine = (
        f"{len(os.sched_getaffinity(0))} cores of {cpu['Model name']} {sha} SHA instructions, {memory:.1f} GiB of memory, {disk}, "
        f"{platform.freedesktop_os_release()['PRETTY_NAME']}, Linux {platform.release().partition('-')[0]}"
    )
    return Origin(run(program, "--version").strip(), hashlib.sha256(Path(program).read_bytes()).hexdigest(), machine, platform.node())


def measure_here(name: str, bench: Bench) -> None:
    """The process of one part."""
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{peers.ADDRESS}/32", "dev", "lo")
    module, function = PARTS[name].function.split(".")
    report = getattr(importlib.import_module(module), function)(bench)
    (bench.scratch / "result.json").write_text(json.dumps(asdict(report)))


def measure(name: str, options: argparse.Namespace) -> Report:
    """Runs a part in its own namespaces: it reaches no network, and its processes and mounts end with it."""
    with tempfile.TemporaryDirectory(prefix="atoll-bench-", dir=options.scratch, ignore_cleanup_errors=True) as scratch:
        variables = {
            key: value for key, value in os.environ.items() if not key.startswith(("ATOLL_", "AWS_")) and "proxy" not in key.lower()
        }
        variables |= {"ATOLL_BINARY": options.program, "TMPDIR": scratch, "AWS_EC2_METADATA_DISABLED": "true"}
        variables |= {"ATOLL_MOUNT_RECORDS": f"{scratch}/records", "ATOLL_MOUNT_JOURNALS": f"{scratch}/journals"}
        variables |= {"AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
        # The shell is process 1, and reaps the nodes that `atoll up --detach` leaves.
        command = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", '"$@"; exit', "sh"]
        command += [sys.executable, "-B", __file__, options.program, name, "--inside", f"--scratch={scratch}", f"--report={options.report}"]
        command += ["--quick"] if options.quick else []
        try:
            status = subprocess.run(command, env=variables, stdin=subprocess.DEVNULL, timeout=PARTS[name].limit_s).returncode
        except subprocess.TimeoutExpired:
            raise Failure(f"it exceeded its limit of {PARTS[name].limit_s} s") from None
        if status != 0:
            raise Failure(f"it exited with {status}")
        return Report(**json.loads(Path(scratch, "result.json").read_text()))


def results_for(options: argparse.Namespace) -> Results | None:
    """None if this run only prints."""
    current = origin(options.program, options.scratch)
    log(f"Atoll {current.version} on {current.machine}")
    log(peers.note(*peers.PEERS))
    if options.quick or (options.parts and set(options.parts) <= set(PRINTED_ONLY)):
        return None
    if json.loads(run(options.program, "bench", "namespace", "--files", "1000", "--json"))["build"] != "release":
        raise Failure(f"{options.program} is a debug build; measure a release build, or pass --quick")
    results = results_to_extend(options.results, current) if options.parts else Results(current)
    if results is None:
        log(f"This run only prints: {options.results} is of another program or machine. A run without PARTS replaces it.")
    return results


def parse_options() -> argparse.Namespace:
    def absolute(path: str) -> Path:
        return Path(path).expanduser().resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath, help="the path of atoll")
    others = " ".join(OPTIONAL | PRINTED_ONLY)
    parser.add_argument("parts", nargs="*", metavar="PARTS", help=f"standard: {' '.join(STANDARD)}; only if named: {others}")
    parser.add_argument("--quick", action="store_true", help="test the benchmarks at small sizes; saves nothing and writes no page")
    parser.add_argument("--scratch", type=absolute, default=os.environ.get("TMPDIR", "/var/tmp"), help="a directory on the disk to measure")
    parser.add_argument("--results", type=absolute, default=ROOT / ".build/bench.json", help="the saved results (default: %(default)s)")
    parser.add_argument("--report", type=absolute, default="atoll-report", help="the directory for the report of the part kinds")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_intermixed_args()
    if unknown := [name for name in options.parts if name not in PARTS]:
        parser.error(f"unknown part {unknown[0]}; choose among {' '.join(PARTS)}")
    if not os.access(options.program, os.X_OK):
        parser.error(f"cannot run {options.program}")
    if os.geteuid() != 0:
        parser.error("the benchmarks need root, to create namespaces and to drop the kernel's caches")
    return options


def main() -> None:
    options = parse_options()
    if options.inside:
        measure_here(options.parts[0], Bench(options.program, options.scratch, options.report, options.quick))
        return
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options.scratch.mkdir(parents=True, exist_ok=True)
    results, failed = results_for(options), []
    for name in options.parts or STANDARD:
        log(f"== {name}")
        start = time.monotonic()
        try:
            report = measure(name, options)
        except Failure as failure:
            log(f"the part {name} failed: {failure}")
            failed.append(name)
            continue
        print(paragraphs(*report.blocks.values()), end="\n\n", flush=True)
        log(f"{name} took {time.monotonic() - start:.0f} s")
        if results and name not in PRINTED_ONLY:
            if origin(options.program, options.scratch) != results.origin:
                raise Failure(f"{options.program} changed during the run; measure a copy that no build replaces")
            results.reports[name] = report
            results.save(options.results)
    if failed:
        raise Failure(f'the pages are unchanged, because parts failed; repeat them with `make bench PARTS="{" ".join(failed)}"`')
    if results and (missing := [name for name in STANDARD if name not in results.reports]):
        log(f'The results are saved. To write the pages, add the rest: `make bench PARTS="{" ".join(missing)}"`')
    elif results:
        write_pages(ROOT, results, list(STANDARD), list(OPTIONAL))
        log(f"Wrote {BENCHMARKS} and {README}.")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"bench.py: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
