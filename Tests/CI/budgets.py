#!/usr/bin/env python3
"""Time budgets in seconds, for two cores and a cold cache. Exceeding one prints a warning and fails nothing.

As a program, prints the phases of `.ci/run` against their budgets. Usage: budgets.py PHASE=SECONDS...
"""

import sys

PHASES = {"packages": 60, "formatting": 30, "lint": 90, "build": 720, "tests": 900, "total": 1800}

#: The wall-clock time of each job of `make test`, while the other jobs of its stage run too.
JOBS = {
    "tidy": 300,
    "sockets": 300,
    "timed": 300,
    "kills": 300,
    "test-python": 300,
    "test-s3": 300,
    "test-mounts": 300,
    "commands": 300,
    "test-browser": 300,
    "test-operator": 300,
    "nfs": 300,
    "mounts-a-l": 300,
    "mounts-m-z": 300,
    "compare": 300,
    "bench": 300,
    "losses": 300,
    "threads": 300,
    "docs-check": 300,
    "simulation": 300,
    "node-core": 300,
    "cores": 300,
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
