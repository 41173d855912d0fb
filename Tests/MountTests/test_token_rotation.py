"""A mount takes a new token from its token file."""

import fcntl
import itertools
import os
import random
import subprocess

import pytest

from clusters import wait_for
from mounts import LOCAL_NODE, MANUAL, bearer, is_mounted, repeating, sync
from tiers import count


class Mount:
    def __init__(self, filesystem, directory):
        self.filesystem, self.point, self.file, self.log = filesystem, directory / "point", directory / "token", directory / "log"
        self.point.mkdir()
        self.token = self.offer()
        options = MANUAL if filesystem.kind == "volume" else ()
        access = ["--endpoint", filesystem.nodes[LOCAL_NODE].address, "--token-file", self.file]
        arguments = ["mount", f"{filesystem.kind}/{filesystem.id}", self.point, "--foreground", *access, *options]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [filesystem.cluster.program, *map(str, arguments)], env=filesystem.cluster.variables, stderr=log
            )
        filesystem.points.append(self.point)
        filesystem.processes.append(self.process)
        wait_for(lambda: is_mounted(self.point))

    def offer(self, write=True):
        token = self.filesystem.api("POST", "/tokens", json={"scopes": [{"filesystem": self.filesystem.id, "write": write}]}).json()
        wait_for(lambda: self.is_valid(token))
        self.file.write_text(token["token"] + "\n")
        return token

    def is_valid(self, token):
        return self.filesystem.nodes[LOCAL_NODE].http.get("/login", headers=bearer(token["token"])).is_success

    def revoke(self, token):
        self.filesystem.api("DELETE", f"/tokens/{token['id']}")
        wait_for(lambda: not self.is_valid(token))

    def rotate(self):
        """Returns the old token."""
        before, old = self.log.read_text().count("token replaced"), self.token
        self.token = self.offer()
        wait_for(lambda: self.log.read_text().count("token replaced") > before)
        return old


@pytest.fixture
def mount(filesystem, tmp_path):
    running = Mount(filesystem, tmp_path)
    yield running
    print(running.log.read_text())


@pytest.mark.long
def test_open_files_locks_and_changes_survive_rotations(cluster, filesystem, mount, tmp_path):
    expected, numbers = {"log": b""}, itertools.count()

    def save():
        name, content = f"file-{next(numbers)}", random.randbytes(random.choice([10, 20_000]))
        (mount.point / "new").write_bytes(content)
        (mount.point / "new").rename(mount.point / name)
        expected[name] = content

    with open(mount.point / "log", "wb", 0) as log, repeating(save):
        fcntl.flock(log, fcntl.LOCK_EX)
        for rotation in range(count(quick=2, long=30)):
            log.write(line := random.randbytes(100))
            expected["log"] += line
            mount.revoke(mount.rotate())
            os.fsync(log)
            # Each rotation replays all that is staged.
            if rotation % 5 == 4:
                sync(mount.point)
        if filesystem.kind == "nfs":
            with open(filesystem.mount() / "log", "rb") as other, pytest.raises(BlockingIOError):
                fcntl.flock(other, fcntl.LOCK_SH | fcntl.LOCK_NB)
    cluster.cli("unmount", mount.point)
    # The writer may have saved tens of thousands of files, which is too many for a request each.
    (copy := tmp_path / "copy").mkdir()
    cluster.cli(filesystem.kind, "get", filesystem.name, "/", copy)
    assert {path.name: path.read_bytes() for path in copy.iterdir()} == expected


@pytest.mark.long
@pytest.mark.quick_cases(1)
def test_a_token_that_does_not_work_is_reported_and_not_used(filesystem, mount):
    for number, offer in enumerate([lambda: mount.offer(write=False), lambda: mount.file.write_text("wrong")], 1):
        offer()
        wait_for(lambda number=number: mount.log.read_text().count("token not replaced") == number)
        (mount.point / "file").write_bytes(b"%d" % number)
        sync(mount.point)
        assert filesystem.published() == {"file": b"%d" % number}


def test_a_mount_recovers_from_a_revocation_that_came_first(cluster, filesystem, mount):
    with open(mount.point / "before", "wb", 0) as file:
        file.write(b"before")
        os.fsync(file)
    mount.revoke(mount.token)
    mount.rotate()
    (mount.point / "after").write_bytes(b"after")
    cluster.cli("unmount", mount.point)
    assert filesystem.published() == {"before": b"before", "after": b"after"}


def test_a_killed_mount_is_recovered_with_the_new_token(cluster, volume, tmp_path):
    mount, content = Mount(volume, tmp_path), random.randbytes(300_000)
    with open(mount.point / "file", "wb", 0) as file:
        file.write(content)
        os.fsync(file)
    mount.process.kill()
    mount.process.wait()
    mount.revoke(mount.token)
    mount.offer()
    cluster.cli("unmount", mount.point, check=False)
    assert volume.published() == {"file": content}
