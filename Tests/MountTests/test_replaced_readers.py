"""A file can be opened and read while another thread keeps replacing it."""

import os
import random
import time

from clusters import wait_for
from mounts import repeating, scaled


def test_readers_that_come_and_go_outlast_a_rename(volume):
    point, size = volume.mount(), 100
    (point / "file").write_bytes(bytes(size))

    def read():
        time.sleep(random.uniform(0, 0.004))
        descriptor = os.open(point / "file", os.O_RDONLY)
        try:
            time.sleep(random.uniform(0, 0.002))
            os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
            content = os.read(descriptor, size + 1)
        finally:
            os.close(descriptor)
        assert content == content[:1] * size != b""

    with repeating(read, read):
        for number in range(scaled(quick=700, long=20_000)):
            (point / "draft").write_bytes(bytes([number % 256]) * size)
            (point / "draft").rename(point / "file")
    wait_for(lambda: os.listdir(point) == ["file"])
