#!/usr/bin/env python3
"""Time budgets in seconds, for two cores and a cold cache. Exceeding one prints a warning and fails nothing.

As a program, prints the phases of `.ci/run` against their budgets. Usage: budgets.py PHASE=SECONDS...
"""

import sys

PHASES = {"packages": 60, "formatting": 30, "lint": 90, "build": 720, "tests": 900, "total": 1800}

#: The wall-clock time of each job of `make test`, while the other jobs of its stage run too.
#: Together they fill the budget of the tests, so raising one means lowering another.
JOBS = {
    "tidy": 20,
    "sockets": 20,
    "timed": 65,
    "kills": 35,
    "test-python": 280,
    "test-s3": 300,
    "test-mounts": 110,
    "commands": 280,
    "test-browser": 230,
    "test-operator": 170,
    "nfs": 240,
    "mounts-a-l": 110,
    "mounts-m-z": 200,
    "compare": 130,
    "bench": 100,
    "losses": 150,
    "threads": 80,
    "docs-check": 30,
    "simulation": 450,
    "node-core": 200,
    "cores": 150,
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
