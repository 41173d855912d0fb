"""Runs the benchmark of model weights at small sizes."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

BENCHMARK = Path(__file__).parents[1] / "Benchmarks/bench_weights.py"


def bench(options):
    command = [sys.executable, "-B", BENCHMARK, os.environ["ATOLL_BINARY"], *options.split()]
    return [json.loads(line) for line in subprocess.check_output(command, timeout=240).splitlines()]


@pytest.mark.long
def test_saving_a_changed_tenth_sends_about_a_tenth():
    """The chunks at both ends of a changed tensor are sent too, and chunk boundaries vary a little between saves."""
    first, new_files, overwritten = bench("--part delta --nodes 2 --shards 1 --mib 80")
    assert first["sent"] >= 1
    for save in (new_files, overwritten):
        assert save["changed"] == 0.1 <= save["sent"] < 0.25


@pytest.mark.long
def test_speed_and_memory_are_reported():
    results = bench("--part speed --part memory --nodes 1 --mib 8 --gib 0.05 --keep-caches")
    assert [result["on"] for result in results[:2]] == ["local disk", "volume"]
    assert [result["phase"] for result in results[3:]] == ["start", "write", "commit", "read"]
