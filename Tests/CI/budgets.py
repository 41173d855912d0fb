#!/usr/bin/env python3
"""Time budgets in seconds, for two cores and a cold cache. Exceeding one prints a warning and fails nothing.

As a program, prints the phases of `.ci/run` against their budgets. Usage: budgets.py PHASE=SECONDS...
"""

import sys

#: The aims for the phases of `.ci/run`. Lint runs beside the build; its phase is the wait that remains.
PHASES = {"packages": 60, "formatting": 30, "lint": 10, "build": 720, "tests": 900, "total": 1800}

#: The wall-clock time of each job of `make test`, while the other jobs of its stage run too.
#: Each is about a tenth above what the job takes, so a warning shows growth. Lower it when the job gets faster.
JOBS = {
    "tidy": 50,
    "sockets": 20,
    "timed": 40,
    "kills": 40,
    "test-python": 420,
    "test-s3": 320,
    "test-mounts": 920,
    "commands": 330,
    "test-browser": 340,
    "test-operator": 810,
    "nfs": 150,
    "mounts-a-l": 160,
    "mounts-m-z": 300,
    "compare": 30,
    "bench": 20,
    "losses": 140,
    "threads": 250,
    "docs-check": 210,
    "simulation": 1600,
    "scenarios": 160,
    "node-core": 860,
    "cores": 590,
}


def line(text: str, seconds: float, budget: int | None) -> str:
    if budget is None:
        return f"{seconds:6.0f} s  {text}"
    excess = round(seconds) - budget
    warning = f" (warning: {excess} s over budget)" if excess > 0 else ""
    return f"{seconds:6.0f} s of {budget:4} s  {text}{warning}"


if __name__ == "__main__":
    for phase, elapsed in (argument.split("=") for argument in sys.argv[1:]):
        print(line(phase, int(elapsed), PHASES[phase]))
