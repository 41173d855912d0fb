"""A mount with staged changes, and the states of its volume before and after their recovery."""

import json
import os

from mounts import HOME

#: The mount makes no background commit during a test, but its node may commit for it.
RARELY = ("--commit-every", 3600)
COMMITTED = {"app/data": b"first", "app/log": b"first", "logs/file": b"first", "other/file": b"first"}
RECOVERED = COMMITTED | {"app/closed": b"closed", "app/log": b"synced", "logs/file": b"closed"}


def write_synced(path, content):
    with open(path, "wb", 0) as file:
        file.write(content)
        os.fsync(file)


def stage(point):
    """Changes `COMMITTED` to `RECOVERED`. The fsync comes last, so that the mount has sent everything to its node."""
    (point / "app/closed").write_bytes(b"closed")
    (point / "logs/file").write_bytes(b"closed")
    write_synced(point / "app/log", b"synced")


def conflicts(volume):
    return json.loads(volume.cluster.cli("volume", "conflicts", volume.name, "--region", HOME, "--json").stdout)["conflicts"]


def assert_set_aside(volume):
    [conflict] = conflicts(volume)
    assert conflict["set_aside"] and volume.published(conflict["losing_version"]) == RECOVERED


def commit_file(volume, point, path):
    (point / path).write_bytes(b"newer")
    volume.cluster.cli("volume", "commit", point)
