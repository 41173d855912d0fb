"""A mount clears set-id bits when a local file system does."""

import contextlib
import itertools
import os
import struct

import pytest

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="acting as other users needs root")

OWNER, OTHER, GROUP = 4001, 4002, 4100
# User, group and supplementary groups. Files belong to OWNER and GROUP.
CALLERS = {
    "root": (0, 0, []),
    "owner outside the group": (OWNER, OWNER, []),
    "owner in the group": (OWNER, OWNER, [GROUP]),
    "member": (OTHER, GROUP, []),
    "outsider": (OTHER, OTHER, []),
}
MODES = [0o2666, 0o2676, 0o4666, 0o4676, 0o6666, 0o6676]
# Version 2, with read and write access for the owner, the group and others.
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", tag, 6, -1) for tag in (0x01, 0x04, 0x20))


def through_descriptor(flags, change):
    def run(name):
        descriptor = os.open(name, os.O_WRONLY | flags)
        change(descriptor)
        os.close(descriptor)

    return run


CHANGES = {
    "append": through_descriptor(os.O_APPEND, lambda descriptor: os.write(descriptor, b"more")),
    "empty": through_descriptor(os.O_TRUNC, lambda _: None),
    "allocate": through_descriptor(0, lambda descriptor: os.posix_fallocate(descriptor, 0, 8192)),
    "truncate": lambda name: os.truncate(name, 2),
    "chgrp": lambda name: os.chown(name, -1, OWNER),
    "chmod": lambda name: os.chmod(name, 0o2666),
    "touch": os.utime,
    "setfacl": lambda name: os.setxattr(name, "system.posix_acl_access", ACL),
}


def modes_after_changes(directory, caller):
    cases = {f"{change}-{mode:o}": (change, mode) for change, mode in itertools.product(CHANGES, MODES)}
    directory.mkdir()
    directory.chmod(0o755)
    for name, (_, mode) in cases.items():
        (directory / name).write_text("some")
        os.chown(directory / name, OWNER, GROUP)
        (directory / name).chmod(mode)
    if (child := os.fork()) == 0:
        status = 1
        try:
            user, group, groups = CALLERS[caller]
            os.chdir(directory)
            os.setgroups(groups)
            os.setgid(group)
            os.setuid(user)
            for name, (change, _) in cases.items():
                with contextlib.suppress(PermissionError):
                    CHANGES[change](name)
            status = 0
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    return {name: f"{(directory / name).stat().st_mode & 0o7777:o}" for name in cases}


def test_every_change_leaves_the_mode_that_it_leaves_locally(filesystem, tmp_path):
    point = filesystem.mount()
    differences = []
    for caller in CALLERS:
        local, mounted = (modes_after_changes(parent / caller, caller) for parent in (tmp_path, point))
        differences += [f"{caller}, {name}: {mounted[name]} for {local[name]}" for name in local if mounted[name] != local[name]]
    assert not differences, "\n".join(differences)
