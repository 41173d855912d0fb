"""Idmapped copies of a mount, as a container runtime makes them for a pod with `hostUsers: false`."""

import contextlib
import ctypes
import os
import platform
import re
import struct
import subprocess
from pathlib import Path

import pytest

from mounts import run

KERNEL = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
INITIAL_PID_NAMESPACE = 0xEFFFFFFC
SHIFT = 100_000
OPEN_TREE, MOVE_MOUNT, MOUNT_SETATTR = 428, 429, 442
AT_FDCWD, AT_EMPTY_PATH, OPEN_TREE_CLONE, MOUNT_ATTR_IDMAP, MOVE_MOUNT_F_EMPTY_PATH = -100, 0x1000, 1, 0x100000, 4

pytestmark = pytest.mark.skipif(
    os.geteuid() != 0 or KERNEL < (6, 12) or os.stat("/proc/self/ns/pid").st_ino != INITIAL_PID_NAMESPACE,
    reason="idmapped FUSE mounts need root, Linux 6.12 and the initial PID namespace",
)


def system_call(*arguments):
    result = ctypes.CDLL(None, use_errno=True).syscall(*(ctypes.c_long(item) if isinstance(item, int) else item for item in arguments))
    assert result >= 0, os.strerror(ctypes.get_errno())
    return result


@contextlib.contextmanager
def pod(point, copy):
    """Yields a function that runs a script in `copy`, as a user of a namespace whose ids are shifted."""
    copy.mkdir()
    with subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{holder.pid}/{name}").write_text(f"0 {SHIFT} 65536")
        tree = system_call(OPEN_TREE, AT_FDCWD, bytes(point), OPEN_TREE_CLONE)
        with contextlib.ExitStack() as stack, open(f"/proc/{holder.pid}/ns/user") as users:
            stack.callback(os.close, tree)
            attributes = struct.pack("4Q", MOUNT_ATTR_IDMAP, 0, 0, users.fileno())
            system_call(MOUNT_SETATTR, tree, b"", AT_EMPTY_PATH, attributes, len(attributes))
            system_call(MOVE_MOUNT, tree, b"", AT_FDCWD, bytes(copy), MOVE_MOUNT_F_EMPTY_PATH)
            stack.callback(run, "umount", "--lazy", "--internal-only", copy)
            enter = ["nsenter", "--user", "--target", holder.pid]
            yield lambda user, script: run(*enter, "--setuid", user, "--setgid", user, "sh", "-ec", script, cwd=copy)


def test_a_pod_stores_its_own_ids_and_has_their_rights(filesystem, tmp_path):
    point = filesystem.mount()
    with pod(point, tmp_path / "copy") as shell:
        shell(0, "umask 077; echo secret >private; mkdir -m 777 shared; touch given; chown 7:8 given")
        shell(1000, "cd -P shared; echo data >file; mkdir directory; ln -s file link; mkfifo pipe; mv file moved; ln moved second")
        assert shell(1000, "cat private 2>/dev/null || echo refused; stat -c %u:%g given shared/moved") == "refused\n7:8\n1000:1000\n"
        assert (tmp_path / "copy/given").stat().st_uid == SHIFT + 7
    owners = {path.name: (path.lstat().st_uid, path.lstat().st_gid) for path in point.rglob("*")}
    created = dict.fromkeys(["moved", "second", "directory", "link", "pipe"], (1000, 1000))
    assert owners == {"private": (0, 0), "shared": (0, 0), "given": (7, 8), **created}
