#!/usr/bin/env python3
"""Time budgets in seconds, for two cores and a cold cache. Exceeding one prints a warning and fails nothing.

As a program, prints the phases of `.ci/run` against their budgets. Usage: budgets.py PHASE=SECONDS...
"""

import sys

#: The aims for the phases of `.ci/run`.
PHASES = {"packages": 60, "formatting": 30, "lint": 90, "build": 720, "tests": 900, "total": 1800}

#: The wall-clock time of each job of `make test`, while the other jobs of its stage run too.
#: Each is about a tenth above what the job takes, so a warning shows growth. Lower it when the job gets faster.
JOBS = {
    "tidy": 20,
    "sockets": 20,
    "timed": 70,
    "kills": 50,
    "test-python": 430,
    "test-s3": 590,
    "test-mounts": 260,
    "commands": 490,
    "test-browser": 450,
    "test-operator": 475,
    "nfs": 350,
    "mounts-a-l": 210,
    "mounts-m-z": 360,
    "compare": 340,
    "bench": 190,
    "losses": 250,
    "threads": 120,
    "docs-check": 60,
    "simulation": 470,
    "scenarios": 470,
    "node-core": 270,
    "cores": 260,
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
