"""A journal stays recoverable while its machine and the cluster are off."""

import contextlib
import os
import random
import shutil
import time
from pathlib import Path

import pytest

from clusters import running_cluster, wait_for
from descriptors import opened_files
from http_api import apis
from mounts import EVERY_SECOND, HOME, HOME_NODE, MIB, Filesystem, run

TWO_DAYS_S = 2 * 86_400


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("cc"), reason="needs a C compiler")
@pytest.mark.usefixtures("cluster")
@pytest.mark.parametrize("command", ["unmount", "mount"])
def test_a_journal_is_recovered_after_two_days(tmp_path, monkeypatch, command):
    library, content = tmp_path / "later_clock.so", random.randbytes(4 * MIB)
    run("cc", "-shared", "-fPIC", f"-DSHIFT={TWO_DAYS_S}", "-o", library, Path(__file__).with_name("later_clock.c"))
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    with running_cluster(tmp_path / "cluster", regions=[HOME]) as cluster, apis(cluster) as nodes:
        volume = Filesystem(cluster, {HOME_NODE: nodes[1]}, "volume", "data", tmp_path, [])
        with contextlib.closing(volume):
            point, process = volume.mount_in_foreground(*EVERY_SECOND, region=HOME)
            (point / "run").mkdir()
            with opened_files() as open_file:
                checkpoint = open_file(point / "run/checkpoint", os.O_WRONLY | os.O_CREAT)
                assert os.write(checkpoint, content) == len(content)
                # Background commits pass while the file is being written.
                for step in (b"1", b"2"):
                    (point / "run/progress").write_bytes(step)
                    wait_for(lambda step=step: volume.published().get("run/progress") == step)
                # A hold never expires while its mount has yet to acknowledge a commit. Nothing reports the acknowledgement.
                time.sleep(5)
                os.fsync(checkpoint)
                process.kill()
                process.wait()
            cluster.cli("fault", "kill", HOME_NODE)
            cluster.cli("down")
            run("fusermount3", "-uz", point)

            monkeypatch.setenv("LD_PRELOAD", str(library))
            cluster.cli("up", "--detach")
            # A commit and a collection apply the new time to whatever expires.
            cluster.cli("volume", "put", volume.name, __file__, "/other")
            cluster.cli("gc")
            if command == "mount":
                volume.mount(region=HOME, point=point)
            cluster.cli("unmount", point)
            cluster.cli("volume", "get", volume.name, "/run/checkpoint", tmp_path / "recovered")
            assert (tmp_path / "recovered").read_bytes() == content
