"""A lock of an open file is gone, within its mount, once the close of its last descriptor has returned."""

import fcntl
import os
import struct

import pytest

from mounts import HOME, scaled


def flock(file):
    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def open_file_lock(file):
    fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))


def test_a_lock_ends_with_the_close(filesystem):
    path = filesystem.mount(region=HOME) / "job.lock"
    for take in [flock, open_file_lock] * scaled(quick=15, long=300):
        with open(path, "ab") as first, open(path, "ab") as second:
            take(first)
            with pytest.raises(BlockingIOError):
                take(second)
            first.close()
            take(second)
