#!/usr/bin/env python3
"""Runs every test, then lists the slowest. Each job's output is kept in SCRATCH/test-logs."""

import argparse
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass
from pathlib import Path

import budgets
import plan

#: A job at idle priority may get almost no processor time until the rest of its stage has ended.
JOB_TIMEOUT_S = 6 * 3600 if plan.IS_LONG else 2 * 3600
SLOWEST_SHOWN = 20
FAILURE_LINES = 300
SWIFT_TIME = re.compile(r"Test (?!run with|case )(?P<name>.+?) (?:with \d+ test cases? )?(?:passed|failed) after (?P<seconds>[\d.]+) ")
PYTEST_TIME = re.compile(r"^(?P<seconds>[\d.]+)s call +(?P<name>.+)$", re.MULTILINE)


@dataclass(frozen=True)
class Result:
    job: plan.Job
    seconds: float
    output: str
    #: Empty if the job passed.
    failure: str


def run(job: plan.Job, logs: Path) -> Result:
    log = logs / f"{job.name}.log"
    start = time.monotonic()
    with log.open("wb") as file:
        try:
            code = subprocess.call(job.command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, timeout=JOB_TIMEOUT_S)
            failure = f"ended by {signal.Signals(-code).name}" if code < 0 else f"exit code {code}" if code else ""
        except subprocess.TimeoutExpired:
            failure = f"not finished after {JOB_TIMEOUT_S} s"
        except OSError as error:
            failure = str(error)
    output = log.read_text(errors="replace")
    if not failure and not re.search(job.expected, output):
        failure = "no test ran"
    return Result(job, time.monotonic() - start, output, failure)


def report(result: Result) -> None:
    outcome = f"FAILED, {result.failure}" if result.failure else "passed"
    budget = None if plan.IS_LONG else budgets.JOBS[result.job.name]
    print(budgets.line(f"{result.job.name}: {outcome}", result.seconds, budget))
    lines = result.output.splitlines()
    if not result.failure:
        # Skipped Swift tests, with their reasons.
        lines = [line for line in lines if line.startswith("➜")]
    elif "Test run with" in result.output:
        lines = [line for line in lines if line.startswith(("✘", "↳"))]
    else:
        # A crash, or a job that runs no Swift tests.
        lines = lines[-FAILURE_LINES:]
    for line in lines:
        print(f"          {line}")
    sys.stdout.flush()


def run_stage(queues: list[plan.Queue], logs: Path) -> list[Result]:
    pools = [ThreadPoolExecutor(queue.width) for queue in queues]
    results: list[Result] = []
    try:
        futures = [pool.submit(run, job, logs) for pool, queue in zip(pools, queues, strict=True) for job in queue.jobs]
        for future in as_completed(futures):
            results.append(future.result())
            report(results[-1])
    finally:
        for pool in pools:
            pool.shutdown(wait=False, cancel_futures=True)
    return results


def slowest(results: list[Result]) -> list[tuple[float, str]]:
    times = [
        (float(match["seconds"]), f"{result.job.name}: {match['name']}")
        for result in results
        for pattern in (SWIFT_TIME, PYTEST_TIME)
        for match in pattern.finditer(result.output)
    ]
    return sorted(times, reverse=True)[:SLOWEST_SHOWN]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bundle", type=Path, help="the Swift tests")
    parser.add_argument("program", type=Path, help="the atoll program")
    parser.add_argument("scratch", type=Path, help="the build directory")
    parser.add_argument("jobs", nargs="*", help="run only these jobs")
    options = parser.parse_args()

    stages = plan.stages(options.bundle.resolve(), options.program.resolve(), options.scratch.resolve())
    names = [job.name for stage in stages for queue in stage for job in queue.jobs]
    chosen: list[str] = options.jobs or names
    for name in chosen:
        if name not in names:
            parser.error(f"unknown job '{name}'; choose from {', '.join(names)}")
        if not plan.IS_LONG and name not in budgets.JOBS:
            parser.error(f"job '{name}' has no budget; add it to Tests/CI/budgets.py")

    logs: Path = options.scratch / "test-logs"
    logs.mkdir(parents=True, exist_ok=True)
    results: list[Result] = []
    for stage in stages:
        results += run_stage([plan.Queue(queue.width, [job for job in queue.jobs if job.name in chosen]) for queue in stage], logs)

    print("Slowest tests:")
    for seconds, name in slowest(results):
        print(f"{seconds:6.0f} s  {name}")
    failed = [f"{result.job.name} ({result.failure})" for result in results if result.failure]
    # Repeated here, because a long log is read from its end.
    for result in results:
        if result.failure:
            report(result)
    print(f"Failed: {', '.join(failed)}. The full output is in {logs}." if failed else "All tests passed.")
    return 1 if failed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
