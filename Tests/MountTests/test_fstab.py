"""mount(8) and umount(8) with the program as their helper, in a mount namespace whose /sbin has the links."""

import contextlib
import os
import random
import shlex
import shutil
import subprocess

import pytest

from clusters import wait_for
from mounts import LOCAL, LOCAL_NODE, MANUAL, MIB, run

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a mount namespace needs root")


class Machine:
    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.sbin = cluster, directory, directory / "sbin"
        for name in ("sbin", "run", "point", "other"):
            (directory / name).mkdir()
        for name in ("mount.fuse.atoll", "umount.fuse.atoll", "atoll"):
            (self.sbin / name).symlink_to(cluster.program)
        shutil.copy("/sbin/mount.fuse3", self.sbin / "mount.fuse")
        # Copies of other tests' mounts would keep those from ending.
        script = "umount -ailct fuse.atoll || :; mount --bind sbin /sbin; mount --bind run /run; echo; exec cat"
        self.holder = subprocess.Popen(
            ["unshare", "--mount", "sh", "-ec", script], cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        assert self.holder.stdout.readline()

    def start(self, script):
        command = ["nsenter", "--mount", "--wd", "--target", str(self.holder.pid), "sh", "-ec", script]
        variables = {"PATH": "/sbin:/usr/bin:/bin", "ATOLL_MOUNT_JOURNALS": str(self.directory / "journals")}
        return subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def sh(self, script, status=0):
        process = self.start(script)
        output = process.communicate(timeout=180)[0]
        assert process.returncode == status, output
        return output

    def options(self, *more):
        return ",".join([f"data-dir={self.cluster.directory}", f"region={LOCAL}", *more])

    def mount(self, filesystem, *options, point="point"):
        return f"mount -t fuse.atoll -o {shlex.quote(self.options(*options))} {filesystem.kind}/{filesystem.name} {point}"

    def close(self):
        self.sh("umount -ailct fuse.atoll || :")
        self.holder.communicate()


@pytest.fixture
def machine(cluster, tmp_path):
    with contextlib.closing(Machine(cluster, tmp_path)) as machine:
        yield machine


def test_an_fstab_entry_mounts_once_with_its_options(machine, volume, tmp_path):
    version = volume.put({"sub/file": b"old"})
    volume.put({"sub/file": b"new"})
    options = machine.options("defaults,_netdev,nofail,x-systemd.mount-timeout=infinity,retry=infinity,ro,noexec,noatime,sub-path=/sub")
    (tmp_path / "fstab").write_text(f"volume/{volume.name}@{version} {tmp_path}/point fuse.atoll {options} 0 0\n")
    assert machine.sh("mount --all --fstab fstab; mount --all --fstab fstab; cat point/file") == "old"
    assert machine.sh("findmnt --noheadings --output VFS-OPTIONS point") == "ro,nosuid,nodev,noexec,noatime\n"
    assert machine.sh("umount point; ls point") == ""


def test_gid_sets_the_group_and_generic_options_are_accepted(machine, volume):
    volume.put({"file": b""})
    generic = "nodiratime,lazytime,norelatime,nostrictatime,nomand,noiversion,nousers,noowner,nogroup,silent"
    assert machine.sh(machine.mount(volume, "gid=4321", generic) + "; stat -c %g point/file; umount point") == "4321\n"


def test_a_group_that_mount_has_removed_is_reported(machine, tmp_path):
    (tmp_path / "fstab").write_text(f"volume/data {tmp_path}/point/ fuse.atoll ro,group=4321 0 0\n")
    machine.sh("mount --bind fstab /etc/fstab")
    # The calls of util-linux 2.39 and later, and of earlier versions.
    assert "write gid=" in machine.sh("mount.fuse.atoll volume/data point -f -o ro,nosuid,nodev")
    assert machine.sh("mount.fuse.atoll volume/data point -f -o ro,group=4321; mount.fuse.atoll volume/data other -f -o ro") == ""


def test_the_source_may_also_be_a_local_path(machine, filesystem):
    point = f"{filesystem.kind}/{filesystem.name}"
    machine.sh(f"mkdir -p {point}; {machine.mount(filesystem, point=point)}; echo a >{point}/file; umount {point}")
    assert filesystem.published() == {"file": b"a\n"}


def test_without_the_links_it_mounts_and_warns(machine, volume):
    for name in ("mount.fuse.atoll", "umount.fuse.atoll"):
        (machine.sbin / name).unlink()
    assert "/sbin/umount.fuse.atoll" in machine.sh(machine.mount(volume))
    assert "nosuid,nodev" in machine.sh("findmnt point; atoll unmount point")


def test_no_option_is_ignored(machine, volume):
    for option, message in [
        ("cache-sise=1GiB", "cache-size"),
        ("sync", "sync"),
        ("strictatime", "access times"),
        ("uid=5", "uid"),
        ("gid=4294967295", "4294967294"),
        ("token=secret", "token-file"),
        ("retry=soon", "minutes"),
        ("foreground", "not a mount option"),
    ]:
        output = machine.sh(machine.mount(volume, option), status=1)
        assert message in output and "secret" not in output
    machine.sh(machine.mount(volume) + " --fake --no-mtab")
    machine.sh("findmnt point", status=1)


def test_only_an_unreachable_cluster_is_retried(machine, volume, faults):
    assert "missing" in machine.sh(machine.mount(volume, "retry=infinity", "env=missing"), status=32)
    volume.put({"file": b"content"})
    faults.kill_node()
    machine.sh(machine.mount(volume, "retry=0"), status=32)
    with machine.start(machine.mount(volume, "retry=2")) as mounting:
        assert any("retrying" in line for line in mounting.stdout)
        faults.clear()
        assert mounting.wait(timeout=180) == 0, mounting.stdout.read()
    assert machine.sh("cat point/file; umount point") == "content"


@pytest.mark.parametrize("unmount", ["umount", "ATOLL_MOUNT_RECORDS=$PWD/cron umount", "ATOLL_MOUNT_RECORDS=$PWD/cron atoll unmount"])
@pytest.mark.long
def test_unmounting_waits_for_the_commit(machine, volume, faults, tmp_path, unmount):
    content = random.randbytes(MIB)
    (tmp_path / "file").write_bytes(content)
    machine.sh(machine.mount(volume, "commit-every=0") + "; cp file point")
    faults.isolate(LOCAL)
    with machine.start(f"{unmount} point") as unmounting:
        assert "flushes writes" in unmounting.stdout.readline()
        faults.clear()
        assert unmounting.wait(timeout=120) == 0, unmounting.stdout.read()
    assert volume.published() == {"file": content}


def test_umount_of_an_absolute_path_runs_the_helper(machine, volume):
    machine.sh(machine.mount(volume, "commit-every=0") + "; head -c 2M /dev/urandom >point/file")
    # Only the helper can report that the commit fails.
    volume.cluster.cli("volume", "configure", volume.name, "--quota-bytes", "1MiB")
    assert "not committed" in machine.sh('umount "$PWD/point"', status=32)


@pytest.mark.parametrize("unmount", ["umount", "ATOLL_MOUNT_RECORDS=$PWD/cron umount"])
def test_umount_reports_a_failed_commit(cluster, machine, volume, unmount):
    machine.sh(machine.mount(volume, "commit-every=0") + "; echo a >point/file; sync point/file")
    cluster.cli("volume", "delete", volume.name, "--yes")
    assert "not committed" in machine.sh(f"{unmount} point", status=32)


def test_umount_does_not_wait_for_a_dead_node_without_changes(machine, filesystem, faults):
    machine.sh(machine.mount(filesystem, "ro", "attribute-cache=0"))
    faults.kill_node()
    machine.sh('timeout 60 umount "$PWD/point"')
    machine.sh("findmnt point", status=1)


@pytest.mark.long
def test_of_two_mounts_that_have_waited_only_one_succeeds(cluster, nodes, machine, volume, faults):
    options = f"endpoint={nodes[LOCAL_NODE].address},token-file={cluster.directory}/admin-token,retry=2"
    faults.kill_node()
    command = f"mount -t fuse.atoll -o {options} volume/{volume.name} point"
    with machine.start(command) as first, machine.start(command) as second:
        wait_for(lambda: "retrying" in machine.sh("cat /run/atoll/mounts/*.log || :"))
        faults.clear()
        assert sorted(process.wait(timeout=180) for process in (first, second)) == [0, 32]
    assert machine.sh("findmnt --noheadings point; umount point").count("fuse.atoll") == 1


def test_a_forced_umount_removes_a_busy_mount_and_commits(machine, volume):
    machine.sh(machine.mount(volume, "commit-every=0") + "; echo a >point/a; exec 3<point; umount --force point")
    machine.sh("findmnt point", status=1)
    assert volume.published() == {"a": b"a\n"}


def test_only_the_last_umount_ends_the_file_system(machine, volume):
    machine.sh(machine.mount(volume, "commit-every=0"))
    assert "busy" in machine.sh("exec 3<point; umount point", status=32)
    machine.sh("unshare --mount umount point; echo a >point/a; mount --bind point other; umount point; echo b >other/b; umount other")
    assert volume.published() == {"a": b"a\n", "b": b"b\n"}


def test_umount_recovers_the_changes_of_a_killed_mount(machine, volume):
    point, process = volume.mount_in_foreground(*MANUAL)
    (point / "file").write_text("synced")
    run("sync", point / "file")
    process.kill()
    process.wait()
    run(machine.sbin / "umount.fuse.atoll", point)
    assert volume.published() == {"file": b"synced"}
