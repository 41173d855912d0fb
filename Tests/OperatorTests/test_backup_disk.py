"""A backup directory on a full disk."""

import os
import subprocess

import pytest


@pytest.fixture
def disk(tmp_path):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "none", tmp_path], capture_output=True).returncode != 0:
        pytest.skip("mounting a tmpfs needs root")
    yield tmp_path
    subprocess.run(["umount", tmp_path], check=True)


def test_backups_can_be_deleted_to_free_it(deploy, disk):
    deployment = deploy(1).start()
    deployment.cli("volume", "create", "data")
    for _ in range(2):
        deployment.cli("volume", "put", "data", "-", "/f", "--force", input=os.urandom(200_000).hex())
        deployment.cli("backup", disk / "backup")
    with pytest.raises(OSError, match="No space left"):
        (disk / "ballast").write_bytes(bytes(2 << 20))
    assert deployment.json("backup", disk / "backup", "--keep", 1, "--yes")["freed_bytes"] > 100_000
    deployment.cli("backup", disk / "backup", "--verify")
