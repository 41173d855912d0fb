"""`atoll demo` leaves only its report, however it ends, unless `--keep` asks for the cluster."""

import contextlib
import json
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from clusters import wait_for
from deployments import atoll

WORKLOAD = {
    "schema": 1,
    "name": "tiny",
    "title": "One read",
    "imitates": "nothing",
    "seed": 1,
    "repetitions": 1,
    "clients": 1,
    "inputs": {"records": 2, "record_size": "1KiB"},
    "limits": {"prepare_seconds": 2, "cold_seconds": 0.5, "warm_seconds": 0},
    "mix": {"read-latest": {"cold": 1, "warm": 0}},
}


@pytest.fixture
def scratch(tmp_path):
    (tmp_path / "scratch/cluster").mkdir(parents=True)
    (tmp_path / "scratch/cluster/mine").write_text("kept")
    return tmp_path / "scratch"


def has_nodes(scratch):
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if f"--config\0{scratch}/".encode() in path.read_bytes():
                return True
    return False


def assert_untouched(scratch):
    assert sorted(scratch.rglob("*")) == [scratch / "cluster", scratch / "cluster/mine"]
    assert not has_nodes(scratch)


def test_it_writes_a_report_and_uses_no_other_cluster(tmp_path, scratch):
    (tmp_path / "tiny.yaml").write_text(json.dumps(WORKLOAD))
    others = {"ATOLL_CLUSTER": str(scratch / "cluster"), "ATOLL_ENDPOINT": "not an address", "ATOLL_ENVIRONMENT": "production"}
    arguments = ["--scratch", scratch, "--nodes-per-region", 1, "--", "--workload", "./tiny.yaml", "--no-faults"]
    result = atoll("demo", *arguments, cwd=tmp_path, variables=others)
    assert "3 nodes" in result.stderr and "step 1" in result.stderr and "atoll-report/report.html" in result.stdout
    assert "ap-northeast-1" in (tmp_path / "atoll-report/report.html").read_text()
    assert_untouched(scratch)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--input", "missing"], "no such directory"),
        (["--", "--simulated"], "atoll compare"),
        (["--", "--data-dir", "scratch/cluster"], "atoll compare"),
        (["--", "--keep"], "put --keep before --"),
        (["--keep"], "with --keep, use --data-dir"),
        (["--data-dir", "new"], "needs --keep"),
        pytest.param(["--", "--workload", "missing"], "missing", marks=pytest.mark.long),
    ],
)
def test_a_mistake_leaves_nothing(tmp_path, scratch, arguments, message):
    result = atoll("demo", "--scratch", scratch, "--nodes-per-region", 1, *arguments, cwd=tmp_path, check=False)
    assert result.returncode in (1, 2) and message in result.stderr
    assert_untouched(scratch)


@pytest.mark.long
def test_a_kept_cluster_is_found_by_the_next_commands(tmp_path, monkeypatch):
    monkeypatch.delenv("ATOLL_CLUSTER", raising=False)
    (tmp_path / "tiny.yaml").write_text(json.dumps(WORKLOAD))
    demo = ["demo", "--keep", "--nodes-per-region", 1, "--", "--workload", "./tiny.yaml", "--no-faults"]
    try:
        output = atoll(*demo, cwd=tmp_path).stdout
        address = re.search(r"^Dashboard: (http://\S+) ", output, re.MULTILINE)[1]
        assert output.endswith(f"Stop it: atoll down\nThen delete its data: rm -r {tmp_path}/atoll-data\n")
        assert atoll("dashboard", "--print-url", cwd=tmp_path).stdout.startswith(address)
        again = atoll(*demo, cwd=tmp_path, check=False)
        assert again.returncode == 2 and "already exists" in again.stderr
        for kind in ["volume", "nfs"]:
            assert f"compare-{kind}-" in atoll(kind, "list", cwd=tmp_path).stdout
    finally:
        stopped = atoll("down", "--data-dir", tmp_path / "atoll-data", check=False)
    assert "Stopped 3 nodes." in stopped.stdout


@pytest.mark.long
def test_a_mistake_keeps_no_cluster(tmp_path):
    arguments = ["--keep", "--data-dir", tmp_path / "new", "--nodes-per-region", 1, "--", "--workload", "missing"]
    assert atoll("demo", *arguments, cwd=tmp_path, check=False).returncode == 2
    assert not (tmp_path / "new").exists() and not has_nodes(tmp_path)


@pytest.mark.long
@pytest.mark.parametrize(("after", "number"), [("Starting", signal.SIGINT), ("step 2", signal.SIGTERM), ("step 1", signal.SIGKILL)])
def test_a_signal_stops_the_nodes(tmp_path, scratch, after, number):
    command = [os.environ["ATOLL_BINARY"], "demo", "--scratch", scratch, "--nodes-per-region", "1"]
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as demo:
        assert any(line.startswith(after) for line in demo.stderr)
        demo.send_signal(number)
        demo.communicate(timeout=120)
    if number == signal.SIGKILL:
        wait_for(lambda: not has_nodes(scratch))
    else:
        assert demo.returncode == 128 + number
        assert_untouched(scratch)
