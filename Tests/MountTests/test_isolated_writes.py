"""Programs keep writing to a volume in an isolated region, where no commit can finish."""

import contextlib
import os
import sqlite3
import subprocess
import sys

import pytest

from clusters import wait_for
from descriptors import opened_files
from mounts import LOCAL, MANUAL, run

INSERT = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript('create table if not exists t(x); insert into t values(1)')"
# The commit begins at an unknown time, so the writes are spread over some seconds.
WRITE_LOGS = 'for name in 1 2 3; do sleep 1; echo line > "$0/logs/$name"; done'


@contextlib.contextmanager
def started(faults, *command):
    """Heals the partition before it waits for the process, which cannot be killed while its mount blocks."""
    with subprocess.Popen(command, env=faults.cluster.variables) as process:
        try:
            yield process
        finally:
            faults.clear()


def test_only_fsync_of_the_mount_point_commits(volume):
    point = volume.mount(*MANUAL)
    (point / "file").write_bytes(b"staged")
    with opened_files() as open_file:
        root = open_file(point, os.O_RDONLY)
        os.fdatasync(root)
        assert volume.published() == {}
        os.fsync(root)
    assert volume.published() == {"file": b"staged"}


@pytest.mark.long
def test_sqlite_works_at_the_top_of_a_mount(cluster, volume, faults, tmp_path):
    point = volume.mount(*MANUAL)
    insert = [sys.executable, "-c", INSERT, point / "app.db"]
    run(*insert)
    faults.isolate(LOCAL)
    with started(faults, *insert) as program:
        wait_for(lambda: program.poll() is not None)
        assert program.returncode == 0
    cluster.cli("unmount", point)
    (tmp_path / "copy.db").write_bytes(volume.published()["app.db"])
    with contextlib.closing(sqlite3.connect(tmp_path / "copy.db")) as database:
        assert database.execute("select count(*) from t").fetchall() == [(2,)]


@pytest.mark.parametrize("command", ["sync", "commit"])
@pytest.mark.long
def test_a_waiting_commit_does_not_block_other_writers(cluster, volume, faults, command):
    point = volume.mount(*MANUAL)
    (point / "logs").mkdir()
    (point / "staged").write_bytes(b"staged")
    faults.isolate(LOCAL)
    arguments = ["sync"] if command == "sync" else [cluster.program, "volume", "commit"]
    with opened_files() as open_file:
        # During fsync of a directory, the kernel blocks lookups of its uncached names. It never evicts the name of an open directory.
        open_file(point / "logs", os.O_PATH)
        with started(faults, *arguments, point) as commit, started(faults, "sh", "-ec", WRITE_LOGS, point) as writer:
            wait_for(lambda: writer.poll() is not None)
            assert (writer.returncode, commit.poll()) == (0, None)
    assert commit.returncode == 0 and volume.published()["staged"] == b"staged"
    cluster.cli("unmount", point)
    assert volume.published() == {"staged": b"staged"} | {f"logs/{name}": b"line\n" for name in "123"}
