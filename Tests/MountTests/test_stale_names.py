"""A name that the kernel has cached must not lead a program on a network file system to the wrong file, or past a journal."""

import contextlib
import os
import sqlite3
import subprocess
import sys

import pytest

from mounts import HOME

KILLED_WRITER = """
import os, sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
database.executescript(f"pragma journal_mode={sys.argv[2]}; pragma cache_size=5; begin; update t set v = v - 1 where id = 0")
print("begun", flush=True)
input()
database.execute("update t set v = v - 1")
os.kill(os.getpid(), 9)
"""


@pytest.fixture
def hosts(create):
    """The names and attributes of the second do not expire during a test."""
    share = create("nfs")
    return share.mount(region=HOME), share.mount("--attribute-cache", 600, region=HOME)


@pytest.mark.parametrize("mode", ["delete", "truncate"])
def test_sqlite_rolls_back_the_transaction_of_another_host(hosts, mode):
    def total():
        with contextlib.closing(sqlite3.connect(hosts[1] / "db", timeout=30)) as database:
            return database.execute("select sum(v) from t").fetchone()[0]

    with contextlib.closing(sqlite3.connect(hosts[0] / "db")) as database, database:
        database.execute("create table t(id integer primary key, v, pad)")
        database.executemany("insert into t values(?, 100, zeroblob(2000))", [(number,) for number in range(100)])
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", KILLED_WRITER, hosts[0] / "db", mode], **pipes) as writer:
        assert writer.stdout.readline() == "begun\n"
        assert total() == 10_000
        writer.communicate("\n", timeout=60)
    assert total() == 10_000


@pytest.mark.parametrize("backups", [1, 12])
@pytest.mark.parametrize("keep", [os.link, os.rename], ids=["link", "rename"])
def test_writing_a_replaced_name_leaves_the_old_file_alone(hosts, keep, backups):
    first, second = hosts
    (first / "file").write_text("old")
    assert (second / "file").read_text() == "old"
    keep(first / "file", first / "backup0")
    for number in range(1, backups):
        os.link(first / "backup0", first / f"backup{number}")
    for number in range(backups):
        (second / f"backup{number}").stat()
    (first / "draft").write_text("new")
    (second / "draft").stat()
    (first / "draft").rename(first / "file")
    (second / "file").write_text("newest")
    for host in hosts:
        assert [(host / name).read_text() for name in ("file", "backup0")] == ["newest", "old"]
