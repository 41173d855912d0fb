"""No acknowledged write is lost when the node's disk falls below its reserve for some seconds."""

import contextlib
import os
import sqlite3
import subprocess
import sys
import time

import pytest

from clusters import running_cluster, wait_for
from descriptors import assert_all
from http_api import apis
from mounts import HOME, HOME_NODE, Filesystem, run

pytestmark = [pytest.mark.long, pytest.mark.skipif(os.geteuid() != 0, reason="mounting a tmpfs needs root")]
# The reserve is 1 GiB. A tmpfs uses memory only for its content.
AMPLE, SCARCE = "2g", "900m"
BLOCK = 50_000

# Prints the number of each acknowledged write, until its input ends.
WRITER = f"""
import itertools, os, select, sqlite3, sys
program, path = sys.argv[1:]
if program == "sqlite":
    database = sqlite3.connect(path, isolation_level=None)
    database.executescript("pragma journal_mode=wal; pragma synchronous=normal; create table t(number, body); pragma wal_checkpoint")
else:
    file = os.open(path, os.O_WRONLY | os.O_CREAT, 0o644)
for number in itertools.count():
    if select.select([sys.stdin], [], [], 0.25)[0]:
        break
    try:
        if program == "sqlite":
            database.execute("insert into t values(?, randomblob({BLOCK}))", (number,))
        elif os.pwrite(file, b"%10d" % number * ({BLOCK} // 10), number * {BLOCK}) < {BLOCK}:
            continue
        print(number, flush=True)
    except (OSError, sqlite3.Error) as error:
        assert "malformed" not in str(error), error
database.close() if program == "sqlite" else os.close(file)
"""


def stored_numbers(program, path):
    if program == "sqlite":
        with contextlib.closing(sqlite3.connect(path)) as database:
            assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
            return {number for (number,) in database.execute("select number from t")}
    content = path.read_bytes()
    blocks = (content[offset : offset + BLOCK] for offset in range(0, len(content), BLOCK))
    return {number for number, block in enumerate(blocks) if block == b"%10d" % number * (BLOCK // 10)}


@pytest.fixture
def disk(cluster, tmp_path):
    """Depends on `cluster`, which isolates the environment."""
    run("mount", "--mkdir", "-t", "tmpfs", "-o", f"size={AMPLE},mode=755", "disk", tmp_path / "disk")
    yield tmp_path / "disk"
    run("umount", "--lazy", tmp_path / "disk")


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_acknowledged_writes_survive(disk, tmp_path, kind):
    programs = ["sqlite", "pwrite"]

    def acknowledged(program):
        return set(map(int, (tmp_path / program).read_text().split()))

    def wait_for_progress():
        before = {program: len(acknowledged(program)) for program in programs}
        wait_for(lambda: all(len(acknowledged(program)) >= before[program] + 4 for program in programs))

    with running_cluster(disk / "cluster", regions=[HOME]) as cluster, apis(cluster) as nodes, contextlib.ExitStack() as stack:
        filesystem = stack.enter_context(contextlib.closing(Filesystem(cluster, {HOME_NODE: nodes[1]}, kind, "data", tmp_path, [])))
        point, scratch, writers = filesystem.mount(region=HOME), nodes[1].create("scratch"), []

        def accepts_writes():
            return nodes[1].http.put(f"{scratch}/files/probe", params={"force": "true"}, content=os.urandom(100_000)).is_success

        (point / "app").mkdir()
        for program in programs:
            with open(tmp_path / program, "w") as output:
                command = [sys.executable, "-c", WRITER, program, point / "app" / program]
                writers.append(stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output)))
        wait_for_progress()
        assert accepts_writes()
        run("mount", "-o", f"remount,size={SCARCE}", disk)
        try:
            wait_for(lambda: not accepts_writes())
            # Longer than the interval at which a mount flushes an open file.
            time.sleep(12)
            # The kernel may write back SQLite's mapped -shm file at any time. By now the node refuses that.
            subprocess.run(["sync", "--file-system", point], check=False)
        finally:
            run("mount", "-o", f"remount,size={AMPLE}", disk)
        wait_for(accepts_writes)
        # A loss is the more useful failure, so progress is checked last.
        resumed = False
        with contextlib.suppress(AssertionError):
            wait_for_progress()
            resumed = True
        for writer in writers:
            writer.communicate(timeout=60)
        unmounted = cluster.cli("unmount", point, check=False)

        filesystem.mount(region=HOME, point=point)
        assert_all({name: sorted(acknowledged(name) - stored_numbers(name, point / "app" / name)) for name in programs}, [])
        assert resumed and [writer.returncode for writer in writers] == [0, 0]
        assert unmounted.returncode == 0, unmounted.stderr
