"""`atoll check mount --hosts`, which starts its own cluster."""

import os
import re
import subprocess
from pathlib import Path

import pytest

from mounts import scaled
from tiers import count

#: The quick tier runs one scenario of each family. Other tests of this suite cover what the remaining ones repeat.
QUICK = ["reload", "passthrough", "append", "nfs-locks", "nfs-quota", "sigterm"]


@pytest.mark.timeout(count(quick=600, long=1200))
@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.long)])
def test_every_scenario_passes_and_leaves_nothing_behind(tmp_path, nodes):
    operations = scaled(quick=500, long=50_000)
    options = ["--operations", operations, "--nodes", nodes, "--scratch", tmp_path, *(["--faults", 5] if nodes == 3 else [])]
    options += count(quick=[word for name in QUICK for word in ("--scenario", name)], long=[])
    command = [os.environ["ATOLL_BINARY"], "check", "mount", "--hosts", *map(str, options)]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    counts = [int(number) for number in re.findall(r"^[a-z-]+: (\d+) operations", result.stdout, re.MULTILINE)]
    assert len(counts) == count(quick=len(QUICK), long=21) and min(counts) > 0 and sum(counts) >= operations, result.stdout
    if nodes == 3:
        assert re.search(r"^holders: .* restarts?, .*at least [1-9]\d* bytes read directly$", result.stdout, re.MULTILINE)
    assert str(tmp_path) not in Path("/proc/self/mountinfo").read_text()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.long
@pytest.mark.timeout(600)
def test_direct_reads_meet_restarts_and_finished_drains(tmp_path):
    """It runs alone: another scenario's network file system needs all three nodes of the region, so no drain would finish."""
    options = ["--scenario", "holders", "--operations", 5_000, "--nodes", 3, "--faults", 5, "--scratch", tmp_path]
    result = subprocess.run([os.environ["ATOLL_BINARY"], "check", "mount", "--hosts", *map(str, options)], capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    assert re.search(r"^holders: .* restarts?, \d+ drains?, at least [1-9]\d* bytes read directly$", result.stdout, re.MULTILINE)
