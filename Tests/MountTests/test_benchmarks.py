"""Runs parts of the benchmarks at small sizes."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

pytestmark = [pytest.mark.long, pytest.mark.skipif(os.geteuid() != 0, reason="the benchmarks need root")]


def bench(part, directory):
    """Returns the tables. A quick run leaves no file, and changes no page."""
    pages = [ROOT / "README.md", ROOT / "docs/benchmarks.md"]
    before = [page.read_bytes() for page in pages]
    command = [sys.executable, "-B", ROOT / "Tests/Benchmarks/bench.py", os.environ["ATOLL_BINARY"], part, "--quick"]
    output = subprocess.check_output([*command, "--scratch", directory, "--results", directory / "results.json"], text=True)
    assert list(directory.iterdir()) == []
    assert [page.read_bytes() for page in pages] == before
    return output


def test_saving_a_changed_tenth_sends_about_a_tenth(tmp_path):
    """The chunks at both ends of a changed tensor are sent too, and chunk boundaries vary a little between saves."""
    changed, least, most = map(float, re.search(r"changed (\S+) % .* (\S+) to (\S+) %", bench("weights", tmp_path)).groups())
    assert changed == 10 <= least <= most < 25


def test_the_local_disk_and_both_kinds_are_measured(tmp_path):
    output = bench("files", tmp_path)
    for system in ("Volume", "Network file system", "Local disk"):
        rows = re.findall(rf"^\| {system} \| (.*) \|$", output, re.MULTILINE)
        assert len(rows) == 3
        assert all(float(cell.replace(",", "")) > 0 for row in rows for cell in row.split(" | "))
