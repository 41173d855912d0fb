"""The kernel's cached names, sizes and pages do not outlive the state that they describe."""

import contextlib
import os
import struct
import subprocess
import time
from pathlib import Path

import pytest

from clusters import wait_for
from mounts import HOME, MANUAL, MIB, repeating, run, scaled, sync, together


def test_a_reload_renews_every_name_of_a_file(cluster, volume):
    names = [f"name{number}" for number in range(40)]
    writer = volume.mount(*MANUAL, region=HOME)
    (writer / names[0]).write_bytes(b"old")
    for name in names[1:]:
        os.link(writer / names[0], writer / name)
    sync(writer)
    point = volume.mount(*MANUAL)
    assert [(point / name).stat().st_nlink for name in names] == [len(names)] * len(names)

    replaced, removed = names[2], names[3]
    (writer / removed).unlink()
    (writer / replaced).unlink()
    (writer / replaced).write_bytes(b"new")
    sync(writer)
    cluster.cli("volume", "reload", point)

    (point / replaced).write_bytes(b"mine")
    sync(point)
    assert volume.published() == {name: b"mine" if name == replaced else b"old" for name in names if name != removed}
    assert not (point / removed).exists()


@contextlib.contextmanager
def following(path, output):
    with open(output, "wb") as file, subprocess.Popen(["tail", "-s", "0.002", "-n", "+1", "-f", path], stdout=file) as tail:
        try:
            yield output
        finally:
            tail.terminate()


@pytest.mark.parametrize("access", [os.O_WRONLY, os.O_RDWR], ids=["write-only", "read-write"])
@pytest.mark.long
def test_followers_read_what_two_hosts_append_in_turns(create, tmp_path, access):
    share = create("nfs")
    points = [share.mount(region=HOME) for _ in range(2)]
    lines = [b"line %05d\n" % number for number in range(scaled(quick=30, long=150))]
    (points[0] / "log").touch()
    with contextlib.ExitStack() as stack:
        outputs = [stack.enter_context(following(points[number % 2] / "log", tmp_path / f"tail{number}")) for number in range(4)]
        # Listings and lookups bring the kernel new sizes too.
        with repeating(lambda: [entry.stat() for point in points for entry in os.scandir(point)]):
            for number, line in enumerate(lines):
                # As a shell appends. Python's `open` would seek to the end, which refreshes the kernel's size.
                log = os.open(points[number % 2] / "log", access | os.O_APPEND)
                os.write(log, line)
                if access == os.O_RDWR:
                    # The kernel has copied the line into its page at this position.
                    assert os.lseek(log, 0, os.SEEK_CUR) == (number + 1) * len(line)
                os.close(log)
        assert share.published()["log"].splitlines(keepends=True) == lines
        for output in outputs:
            wait_for(lambda output=output: output.stat().st_size >= sum(map(len, lines)))
            assert output.read_bytes().splitlines(keepends=True) == lines


def test_a_follower_reads_no_zeros_from_the_last_cached_page(create):
    share = create("nfs")
    writer, point = (share.mount("--attribute-cache", 0, region=HOME) for _ in range(2))
    # The kernel invalidates pages in ascending order, so in a large file the last one outlives the old size longest.
    size, line = 4 * MIB + 5, b"appended\n"
    (writer / "log").write_bytes(b"x" * size)

    def append():
        with open(writer / "log", "ab") as log:
            log.write(line)

    def follow():
        deadline = time.monotonic() + 60
        while not (data := os.pread(reader.fileno(), len(line), size)):
            assert time.monotonic() < deadline
        return data

    with open(point / "log", "rb", 0) as reader:
        for _ in range(scaled(quick=5, long=25)):
            assert len(os.pread(reader.fileno(), size, 0)) == size
            assert together(*[follow] * 4, append)[:4] == [line] * 4
            size += len(line)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("is_mapped", [False, True], ids=["read", "mapped"])
@pytest.mark.long(filesystem="nfs", is_mapped=False)
def test_a_page_that_is_read_again_during_a_write_has_that_write(filesystem, tmp_path, is_mapped):
    program = tmp_path / "shared_page"
    run("gcc", "-O1", "-pthread", "-o", program, Path(__file__).with_name("shared_page.c"))
    point = filesystem.mount(region=HOME)
    written, mapped = map(int, run(program, point / "page", scaled(quick=1, long=4), int(is_mapped)).split())
    assert written > 0 and (mapped > 0) == is_mapped
    sync(point)
    assert struct.unpack_from("2q", filesystem.published()["page"]) == (written, mapped)
