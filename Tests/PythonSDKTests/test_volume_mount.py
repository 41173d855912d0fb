"""Commits, reloads and tags through a mount that another process has made, as in a pod."""

import asyncio
import contextlib
import mmap
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import atoll
from atoll import VolumeMount, _mount_requests
from atoll.exception import InvalidError, VolumeConflictError, VolumeMountError
from clusters import wait_for
from storage import contents, put, read

pytestmark = pytest.mark.one_node


@pytest.fixture
def volume(cluster, name):
    return atoll.Volume.from_name(name, create_if_missing=True).hydrate()


@pytest.fixture
def point(tmp_path):
    return tmp_path / "mount point"


@pytest.fixture
def mount(cluster, volume):
    """Mounts the volume with the command line, without background commits. Returns the mount's process."""

    def start(path, *options):
        path.mkdir()
        command = [cluster.program, "mount", "--foreground", "--commit-every=0", f"volume/{volume.name}", path, *options]
        process = subprocess.Popen(command, env=cluster.variables)
        stack.callback(stop, process, path)
        wait_for(path.is_mount)
        return process

    def stop(process, path):
        process.terminate()
        if process.wait(90) != 0:
            cluster.cli("unmount", path, check=False)

    with contextlib.ExitStack() as stack:
        yield start


def in_pod(directory, program, *arguments, prefix=()):
    """Runs Python without a cluster, a token or the atoll program, and returns its output."""
    variables = {"PYTHONPATH": os.pathsep.join(sys.path), "HOME": str(directory), "ATOLL_BINARY": "missing", "PATH": os.defpath}
    command = [*prefix, sys.executable, "-c", program, *arguments]
    result = subprocess.run(command, cwd=directory, env=variables, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stderr
    return result.stdout.splitlines()


TRAINER = """
import pathlib, sys, atoll
name, id, path = sys.argv[1:]
file = pathlib.Path(path, "weights")
atoll.Volume.from_name(name).reload()
print(file.read_text())
for step, handle in enumerate([atoll.Volume.from_name(name), atoll.Volume.from_id(id), atoll.VolumeMount(path)]):
    file.write_text(str(step))
    print(handle.commit(message="é").version)
file.write_text("final")
for other in (atoll.Volume.from_name(name, environment_name="staging"), atoll.Volume.from_name(name + "-other")):
    try:
        other.reload(discard=True)
    except RuntimeError as error:
        print("not mounted here" in str(error))
print(atoll.VolumeMount(path).tag("prod").version)
"""


def test_a_pod_needs_only_the_mount_point(volume, mount, point, tmp_path):
    mount(point)
    put(volume, {"weights": b"base"})
    assert in_pod(tmp_path, TRAINER, volume.name, volume.object_id, point) == ["base", "2", "3", "4", "True", "True", "5"]
    assert (read(volume.at("prod"), "weights"), volume.history()[1].message) == (b"final", "é")


BY_ID = """
import errno, sys, atoll
from atoll import _mount_requests as requests
table, exchange = requests.table(), requests._exchange
requests.table = lambda: [requests.Entry("/dead", "other", "0:0", False), *table]
def dead_or_real(directory, request):
    if directory == "/dead":
        raise OSError(errno.ENOTCONN, "not connected")
    return exchange(directory, request)
requests._exchange = dead_or_real
print(atoll.Volume.from_id(sys.argv[1]).commit().changes)
"""


def test_a_dead_mount_of_another_volume_does_not_hide_this_one(volume, mount, point, tmp_path):
    mount(point)
    (point / "a").write_bytes(b"1")
    assert in_pod(tmp_path, BY_ID, volume.object_id) == ["1"]


BOUND = """
import os, sys, atoll
def attempt(handle):
    try:
        print(handle.commit(message="x" * 300).changes)
    except RuntimeError as error:
        print(error)
volume = atoll.Volume.from_name(sys.argv[1])
for handle in (atoll.VolumeMount("read-only"), atoll.VolumeMount("part"), atoll.VolumeMount("covered"), volume):
    attempt(handle)
os.setuid(54321)
attempt(volume)
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="bind mounts need root")
def test_bind_mounts_and_other_users(volume, mount, point, tmp_path):
    mount(point)
    (point / "d").mkdir()
    script = """set -e; mkdir again read-only part covered; mount --bind "$0" again; mount --bind -o ro "$0" read-only
        mount --bind "$0/d" part; mount --bind "$0" covered; mount -t tmpfs none covered; exec "$@" """
    lines = in_pod(tmp_path, BOUND, volume.name, prefix=["unshare", "--mount", "sh", "-c", script, point])
    expected = ["permission denied", "not the root", "not the root", "1", "permission denied"]
    assert all(text in line for text, line in zip(expected, lines, strict=True)) and lines[3] == "1", lines


def test_a_handle_chooses_among_mounts(volume, mount, point, tmp_path):
    reader = tmp_path / "reader"
    mount(point)
    (point / "a").write_bytes(b"1")
    for other in (volume.read_only(), volume.at(0)):
        with pytest.raises(VolumeMountError, match="not mounted here"):
            other.reload(discard=True)
    with volume.mount(tmp_path / "own"):
        assert volume.commit().changes == 0
    mount(reader, "--read-only")
    volume.read_only().reload(min_version=volume.commit())
    assert os.listdir(reader) == ["a"]
    mount(tmp_path / "second")
    with pytest.raises(VolumeMountError, match=r"choose one with VolumeMount\(path\)"):
        volume.commit()

    atoll.Volume.rename(volume.name, f"{volume.name}-old")
    with pytest.raises(VolumeMountError, match="not mounted here"):
        atoll.Volume.from_name(volume.name, create_if_missing=True).commit()


def test_threads_commit_mapped_pages(volume, mount, point):
    def save(name):
        with open(point / name, "w+b") as file:
            file.truncate(1)
            with mmap.mmap(file.fileno(), 1) as page:
                page[:] = name.encode()
                return read(volume.at(VolumeMount(point).commit()), name).decode()

    mount(point)
    with ThreadPoolExecutor(8) as pool:
        assert "".join(pool.map(save, "abcdefgh")) == "abcdefgh"


def test_a_receipt_of_several_pages(volume, mount, point):
    directory = "/".join(["d" * 250] * 12)
    names = [f"{directory}/{number}" for number in range(_mount_requests._PAGE_BYTES // len(directory) + 2)]
    put(volume, dict.fromkeys(names, b"base"))
    mount(point)
    for name in names:
        (point / name).write_bytes(b"mine")
    put(volume, dict.fromkeys(names, b"theirs"))
    with pytest.raises(VolumeConflictError):
        VolumeMount(point).commit(if_unchanged=True)
    assert len(VolumeMount(point).commit().conflicts) == len(names)


def test_a_stopped_mount_can_be_abandoned_and_a_dead_one_is_reported(volume, mount, point):
    process = mount(point)
    handle = VolumeMount(point)
    process.send_signal(signal.SIGSTOP)
    try:
        with pytest.raises(asyncio.TimeoutError):
            asyncio.run(asyncio.wait_for(handle.commit.aio(), 0.2))
    finally:
        process.kill()
        process.wait()
    for call in (VolumeMount(point).commit, volume.reload):
        with pytest.raises(VolumeMountError, match="has exited"):
            call()


def test_refusals(volume, mount, point, tmp_path):
    put(volume, {"d/a": b"1"})
    mount(point, "--read-only")
    mount(tmp_path / "part", "--sub-path=d")
    refusals = {point: "read-only", tmp_path / "part": "sub", point / "d": "not the root", tmp_path / "missing": "not the root"}
    for path, text in refusals.items():
        with pytest.raises(VolumeMountError, match=text):
            VolumeMount(path).tag("prod")
    for call in (lambda: VolumeMount(""), lambda: VolumeMount(point).tag("v1")):
        with pytest.raises(InvalidError):
            call()
    assert (volume.tags(), contents(volume)) == ({}, {"d/a": b"1"})
