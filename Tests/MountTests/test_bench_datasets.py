"""Runs the benchmark of training sets at a small size."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

BENCHMARK = Path(__file__).parents[1] / "Benchmarks/bench_datasets.py"
RATES = ["store_per_s", "first_epoch_per_s", "second_epoch_per_s", "records_4k_per_s", "records_per_s"]


def bench(*options: str | Path) -> list[tuple[str, int]]:
    """Returns the place and round of each result."""
    command = [sys.executable, "-B", BENCHMARK, "--samples", "210", "--kib", "10", "--keep-caches", *options]
    results = [json.loads(line) for line in subprocess.check_output(command, timeout=240).splitlines()]
    assert all(result[rate] > 0 for result in results for rate in RATES)
    return [(result["on"], result["round"]) for result in results]


@pytest.mark.long
def test_the_local_disk_and_both_kinds_are_measured() -> None:
    assert bench(os.environ["ATOLL_BINARY"], "--rounds", "1") == [("local", 1), ("volume", 1), ("nfs", 1)]


@pytest.mark.long
def test_a_directory_is_measured_and_left_empty(tmp_path: Path) -> None:
    assert bench("--directory", tmp_path, "--rounds", "2") == [(str(tmp_path), 1), (str(tmp_path), 2)]
    assert list(tmp_path.iterdir()) == []
