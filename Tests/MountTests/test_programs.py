"""Unchanged programs that use threads, processes and locks, on both kinds of file system."""

import contextlib
import itertools
import os
import random
import sqlite3
import threading
import time

import pytest

from clusters import wait_for
from mounts import EVERY_SECOND, HOME, THIRD, run, scaled, sync, together


def git(directory, *arguments):
    variables = {**os.environ, "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}
    settings = ["-c", "pack.threads=4", "-c", "user.name=Test", "-c", "user.email=test@example.invalid"]
    return run("git", "-C", directory, *settings, *arguments, env=variables)


@pytest.fixture(scope="module")
def origin(tmp_path_factory):
    """A repository whose pack has deltas. A clone resolves them in threads, which read the pack while it is open for writing."""
    directory, generator = tmp_path_factory.mktemp("origin"), random.Random(1)
    git(directory, "init")
    for revision in range(scaled(quick=5, long=20)):
        for number in range(10):
            with open(directory / f"file{number}", "a") as file:
                print(generator.randbytes(500 if revision else 100_000).hex(), file=file)
        git(directory, "add", ".")
        git(directory, "commit", "--message", f"Revision {revision}")
    git(directory, "repack", "-ad")
    return directory


@pytest.mark.long
def test_git_clone_and_gc(filesystem, origin):
    point = filesystem.mount(*(EVERY_SECOND if filesystem.kind == "volume" else ()))
    bare = [f"bare{number}" for number in range(scaled(quick=1, long=1))]
    for name in bare:
        git(point, "clone", "--template=", "--bare", origin.as_uri(), name)
    git(point, "clone", "--template=", origin.as_uri(), "work")
    (point / "work/file0").write_text("changed\n")
    git(point / "work", "commit", "--all", "--message", "Change a file")
    git(point / "work", "gc", "--aggressive", "--prune=now")
    head = git(point / "work", "rev-parse", "HEAD")
    sync(point)

    other = filesystem.mount("--read-only", region=HOME)
    for name, expected in {"work": head, **dict.fromkeys(bare, git(origin, "rev-parse", "HEAD"))}.items():
        assert git(other / name, "fsck", "--full", "--strict") == ""
        assert git(other / name, "rev-parse", "HEAD") == expected
    assert git(other / "work", "status", "--porcelain") == ""


MAKEFILE = """
program: main.o parts.a
\tcc -o $@ $^
parts.a: $(patsubst %.c,%.o,$(wildcard part*.c))
\tar rcs $@ $^
%.o: %.c factor.h
\tcc -c -o $@ $<
"""


@pytest.mark.long
def test_parallel_build(filesystem):
    point, parts = filesystem.mount(*(EVERY_SECOND if filesystem.kind == "volume" else ())), range(scaled(quick=3, long=8))
    (point / "Makefile").write_text(MAKEFILE)
    for part in parts:
        (point / f"part{part}.c").write_text(f'#include "factor.h"\nint part{part}(void) {{ return {part + 1} * FACTOR; }}\n')
    declarations = "".join(f"int part{part}(void);\n" for part in parts)
    total = " + ".join(f"part{part}()" for part in parts)
    (point / "main.c").write_text(f'#include <stdio.h>\n{declarations}int main(void) {{ printf("%d", {total}); }}\n')

    # Without the flags of the `make` that runs the tests.
    variables = {"PATH": os.environ["PATH"]}
    for factor in (2, 3):
        (point / "factor.h").write_text(f"#define FACTOR {factor}\n")
        run("make", "-j8", cwd=point, env=variables)
        expected = str(factor * sum(part + 1 for part in parts))
        assert run(point / "program") == expected
    sync(point)

    other = filesystem.mount("--read-only", region=HOME)
    assert run(other / "program") == expected
    run("make", "--question", cwd=other, env=variables)


def connect(path):
    return contextlib.closing(sqlite3.connect(path, timeout=120, isolation_level=None))


def create_database(path, journal_mode):
    with connect(path) as database:
        assert database.execute(f"PRAGMA journal_mode = {journal_mode}").fetchone() == (journal_mode,)
        database.executescript(
            """
            CREATE TABLE records (id INTEGER PRIMARY KEY, key BLOB UNIQUE, value BLOB);
            CREATE TABLE total (records INTEGER);
            INSERT INTO total VALUES (0);
            """
        )


def insert_record(path, pause=0):
    """One transaction on its own connection. It exceeds SQLite's cache, so it writes to the files before it commits.

    `pause` is the time in seconds before and after the commit, when the files depend on each other.
    """
    with connect(path) as database:
        database.executescript(
            """
            PRAGMA synchronous = FULL;
            PRAGMA cache_size = 1;
            BEGIN IMMEDIATE;
            INSERT INTO records (key, value) VALUES (randomblob(200), randomblob(20000));
            UPDATE total SET records = records + 1;
            """
        )
        time.sleep(pause)
        database.execute("COMMIT")
        time.sleep(pause)


def checked_count(files, directory):
    """Recovers a copy of the database from {path: content}, checks it, and returns its number of records."""
    directory.mkdir()
    for name, content in files.items():
        (directory / os.path.basename(name)).write_bytes(content)
    with connect(directory / "db") as database:
        assert database.execute("PRAGMA integrity_check").fetchall() == [("ok",)], directory.name
        [(count, total)] = database.execute("SELECT (SELECT count(*) FROM records), records FROM total")
    assert count == total, directory.name
    return count


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("journal_mode", ["delete", "wal"])
@pytest.mark.long(filesystem="nfs", journal_mode="delete")
def test_sqlite_with_two_writers(filesystem, journal_mode, tmp_path):
    point, count = filesystem.mount(), scaled(quick=3, long=6)
    create_database(point / "db", journal_mode)
    together(*[lambda: [insert_record(point / "db") for _ in range(count)]] * 2)
    sync(point)
    assert checked_count(filesystem.published(), tmp_path / "copy") == 2 * count


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("journal_mode", ["delete", "wal"])
def test_sqlite_is_intact_in_every_version(volume, journal_mode, tmp_path):
    point, done = volume.mount(*EVERY_SECOND), threading.Event()
    # SQLite syncs the database's directory. In the root, that would be an explicit commit.
    (point / "data").mkdir()
    create_database(point / "data/db", journal_mode)
    sync(point)
    first, commits = volume.versions()[-1], scaled(quick=3, long=6)

    def write():
        for count in itertools.count(1):
            insert_record(point / "data/db", pause=random.choice([0, 0.1]))
            if done.is_set():
                return count

    def await_versions():
        try:
            wait_for(lambda: volume.versions()[-1] >= first + commits, timeout=max(60, commits * 10))
        finally:
            done.set()

    written, _ = together(write, await_versions)
    sync(point)
    versions = range(first, volume.versions()[-1] + 1)
    counts = [checked_count(volume.published(version), tmp_path / f"version-{version}") for version in versions]
    assert counts == sorted(counts)
    assert (counts[0], counts[-1]) == (0, written)
    assert any(0 < count < written for count in counts), "no background commit published a transaction"


def test_sqlite_with_writers_on_two_hosts(create, tmp_path):
    share, count = create("nfs"), scaled(quick=3, long=40)
    points = [share.mount(), share.mount(region=THIRD)]
    create_database(points[0] / "db", "delete")
    together(*[lambda point=point: [insert_record(point / "db") for _ in range(count)] for point in points])
    assert checked_count(share.published(), tmp_path / "copy") == 2 * count
