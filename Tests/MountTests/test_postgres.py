"""PostgreSQL on an exclusive mount moves between two regions, and each former host returns."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from clusters import wait_for
from mounts import EVERY_SECOND, HOME, LOCAL, run, scaled, sync

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin/pgbench"), default=Path("/missing/pgbench")).parent
TOTALS = """select (select count(*) from pgbench_history), (select coalesce(sum(delta), 0) from pgbench_history),
    (select sum(abalance) from pgbench_accounts), (select sum(tbalance) from pgbench_tellers),
    (select sum(bbalance) from pgbench_branches)"""
UNPRIVILEGED = {"user": "nobody", "cwd": "/"}

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(os.geteuid() != 0 or not PROGRAMS.exists(), reason="needs root and the package postgresql"),
]


def has_exited(pid):
    """A killed process first closes its files, which needs their mount."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return ") Z " in Path(f"/proc/{pid}/stat").read_text()
    return True


class Server:
    def __init__(self, data, sockets):
        self.connection = ["-h", sockets, "-U", "postgres"]
        command = [PROGRAMS / "postgres", "-D", data, "-k", sockets, "-c", "listen_addresses=", "-c", "dynamic_shared_memory_type=mmap"]
        self.process = subprocess.Popen(command, start_new_session=True, **UNPRIVILEGED)

    def wait_until_ready(self):
        ready = [PROGRAMS / "pg_isready", "--quiet", *self.connection]
        wait_for(lambda: self.process.poll() is not None or subprocess.call(ready) == 0, timeout=180)
        assert self.process.poll() is None

    def run(self, program, *arguments):
        return run(PROGRAMS / program, *self.connection, *arguments, "postgres")

    def transactions(self):
        """Also checks that the balances agree."""
        count, *sums = map(int, self.run("psql", "-Atc", TOTALS).split("|"))
        assert len(set(sums)) == 1
        return count

    def kill(self):
        """Each of its children has a process group of its own."""
        if self.process.poll() is not None:
            return
        self.process.send_signal(signal.SIGSTOP)
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        for pid in [*map(int, children), self.process.pid]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()
        wait_for(lambda: all(map(has_exited, children)))


@pytest.fixture
def directory(cluster, monkeypatch):
    """One that the server's user can enter."""
    path = Path(tempfile.mkdtemp())
    path.chmod(0o1777)
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(path / "records"))
    yield path
    shutil.rmtree(path)


@pytest.mark.timeout(3600)
def test_no_return_of_a_former_host_undoes_a_transaction(directory, cluster, volume):
    volume.directory = directory
    former, published = None, 0
    for number in range(scaled(quick=2, long=20)):
        point, process = volume.mount_in_foreground("--exclusive", "--take-over", *EVERY_SECOND, region=[LOCAL, HOME][number % 2])
        if number == 0:
            (point / "data").mkdir(0o700)
            shutil.chown(point / "data", "nobody")
            run(PROGRAMS / "initdb", "--no-sync", "-U", "postgres", "--wal-segsize", 1, "-D", point / "data", **UNPRIVILEGED)
        server = Server(point / "data", directory)
        try:
            server.wait_until_ready()
            if number == 0:
                server.run("pgbench", "--initialize", "--quiet")
            assert server.transactions() >= published
            server.run("pgbench", "--no-vacuum", "--client", 2, "--transactions", 25)
            published = server.transactions()
            sync(point)
            if former:
                former[1].send_signal(signal.SIGCONT)
                assert cluster.cli("unmount", former[0], check=False).returncode in (0, 1)
            load = [PROGRAMS / "pgbench", *server.connection, "--no-vacuum", "--client", "2", "--time", "60", "postgres"]
            with subprocess.Popen(load, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
                time.sleep(1.5 + number % 7 / 7)
                # A host that hangs keeps its mount, and one that crashes keeps its journal.
                if number % 4 < 2:
                    process.kill()
                server.kill()
                process.send_signal(signal.SIGSTOP)
        finally:
            server.kill()
        former = point, process

    point = volume.mount("--exclusive", "--take-over", region=HOME)
    former[1].send_signal(signal.SIGCONT)
    cluster.cli("unmount", former[0], check=False)
    server = Server(point / "data", directory)
    try:
        server.wait_until_ready()
        assert server.transactions() >= published
        server.run("pg_amcheck", "--install-missing", "--heapallindexed")
    finally:
        server.kill()
    assert json.loads(cluster.cli("volume", "status", point, "--json").stdout)["session"]["writer"]["takeover"]["complete"]
    assert all(conflict.reason.startswith("set aside") for conflict in volume.handle.conflicts())
