"""Upgrades a cluster from PREVIOUS_ATOLL to ATOLL_BINARY node by node, as the upgrade guide describes. `make test-upgrade` runs it."""

import contextlib
import fcntl
import multiprocessing
import os
import random
import subprocess

import pytest

from clusters import wait_for
from ledger import Ledger, content, verify, wait_for_writes, writing
from links import LinkedRegions
from mounts import MANUAL, files_in, is_mounted, run, sync
from regional import MIB
from runbooks import replica

# Three nodes share the primary region, so that a network file system keeps its majority while one of them restarts.
REGIONS = "aaabc"
# Inline, of one chunk, and of several.
SIZES = [40, 3_000, 70_000, 600_000]
FSYNC_EVERY, COMMIT_EVERY = 3, 5
#: Enough for every size, an fsync and a commit.
STEPS_PER_PHASE = 6
#: Faster writers would leave a slow machine no time for the restarts.
STEP_PAUSE_S = 0.5
PROCESSES = multiprocessing.get_context("fork")


def created(name, step):
    return random.Random(f"{name}/{step}").randbytes(SIZES[step % len(SIZES)])


def patch(name, step):
    """The offset and the bytes that overwrite a part of a file. No later write hides their loss."""
    size = SIZES[step % len(SIZES)]
    return size // 2, random.Random(f"{name}/{step}/patch").randbytes(size // 4)


def patched(name, step):
    content, (offset, data) = created(name, step), patch(name, step)
    return content[:offset] + data + content[offset + len(data) :]


def line(step):
    return b"step %d\n" % step


@contextlib.contextmanager
def mounted(program, world, node, kind, point, *options):
    """Mounts the file system that is named after its kind. The unmount must be clean."""
    point.mkdir()
    variables = {**os.environ, "ATOLL_ENDPOINT": node.address, "ATOLL_TOKEN": world.token}
    command = [program, "mount", f"{kind}/{kind}", point, "--region", node.region, "--foreground", *map(str, options)]
    process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL)
    try:
        wait_for(lambda: is_mounted(point) or process.poll() is not None)
        assert process.poll() is None
        yield point
        run(program, "unmount", point, env=variables)
        assert process.wait(timeout=120) == 0 and not is_mounted(point)
    finally:
        process.kill()
        if is_mounted(point):
            run("fusermount3", "-uz", point)


class Writer(PROCESSES.Process):
    """Writes to its own directory of a mount, and exits with 1 if any call fails.

    It is a process because a starting node closes the test's descriptors. That would flush them, and wait for the same node.
    """

    def __init__(self, point, kind, region, is_staging):
        super().__init__(name=point.name, daemon=True)
        self.point, self.kind, self.region, self.is_staging = point, kind, region, is_staging
        self.completed, self.stopping = PROCESSES.RawValue("q", 0), PROCESSES.Event()

    @property
    def steps(self):
        assert self.exitcode in (None, 0), f"a call failed on {self.name} in step {self.completed.value}"
        return self.completed.value

    def run(self):
        directory = self.point / self.name
        directory.mkdir()
        with open(directory / "log", "w+b", 0) as log:
            fcntl.flock(log, fcntl.LOCK_EX)
            while not self.stopping.wait(STEP_PAUSE_S):
                self.write(directory, log, self.completed.value)
                self.completed.value += 1

    def write(self, directory, log, step):
        with open(directory / str(step), "xb") as file:
            file.write(created(self.name, step))
            assert log.write(line(step)) == len(line(step))
            if step % FSYNC_EVERY == 0:
                file.flush()
                os.fsync(file)
                os.fsync(log)
        if step > 0:
            with open(directory / str(step - 1), "r+b") as file:
                offset, data = patch(self.name, step - 1)
                assert os.pwrite(file.fileno(), data, offset) == len(data)
            with open(directory / str(step - 1), "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                assert file.read() == patched(self.name, step - 1), f"{file.name} has other content"
        if self.kind == "volume" and not self.is_staging and step % COMMIT_EVERY == 0:
            sync(self.point)

    def expected(self):
        last = self.steps - 1
        files = {str(step): patched(self.name, step) for step in range(last)}
        return files | {str(last): created(self.name, last), "log": b"".join(map(line, range(self.steps)))}


@contextlib.contextmanager
def running(writers):
    try:
        for writer in writers:
            writer.start()
        yield
        for writer in writers:
            writer.stopping.set()
        for writer in writers:
            writer.join()
            assert writer.exitcode == 0, f"a call failed on {writer.name}"
    finally:
        for writer in writers:
            if writer.is_alive():
                writer.kill()


def wait_for_progress(writers):
    targets = {writer: writer.steps + STEPS_PER_PHASE for writer in writers}
    for writer, target in targets.items():
        wait_for(lambda writer=writer, target=target: writer.steps >= target, timeout=180)


def assert_locks_are_held(writers):
    """A lock on a network file system must exclude the other mounts. On a volume, it holds only within its mount."""
    for writer in writers:
        rival = writer if writer.kind == "volume" else next(each for each in writers if each.kind == "nfs" and each is not writer)
        with open(rival.point / writer.name / "log", "rb") as log, pytest.raises(BlockingIOError):
            fcntl.flock(log, fcntl.LOCK_SH | fcntl.LOCK_NB)


@contextlib.contextmanager
def staged(program, world, volume, writers):
    """The staging writers have uncommitted files throughout the block. A commit after it must publish them."""

    def response_code(path):
        return world.api(world.nodes[0]).http.get(f"/filesystems/{volume}/files/{path}").status_code

    # The last commit may include the step in progress.
    paths = {writer: f"{writer.name}/{writer.steps + 1}" for writer in writers if writer.is_staging}
    wait_for_progress(writers)
    yield
    for writer, path in paths.items():
        assert response_code(path) == 404, f"{path} was published without a commit"
        run(program, "volume", "commit", writer.point)
        wait_for(lambda path=path: response_code(path) == 200)


def check_written(directory, writer):
    found, expected = files_in(directory), writer.expected()
    wrong = sorted(name for name in found.keys() | expected.keys() if found.get(name) != expected.get(name))
    assert not wrong, f"{writer.name} has missing, surplus or different files"


def check_errors(programs, world, share):
    """Each program must understand the errors of every node, including those that the node passes on from a leader of another release."""
    for node in world.nodes:
        api = world.api(node)
        assert api("GET", f"/filesystems/{share.id}/files/missing", expect=404).json()["error"]["code"] == "not_found"
        existing = f"/filesystems/{share.id}/files/{next(iter(share.acknowledged))}"
        assert api("PUT", existing, content="", expect=409).json()["error"]["code"] == "already_exists"
        session = api.open(f"/filesystems/{share.id}")
        api("DELETE", f"/sessions/{session}")
        assert api.perform(session, "stat", path="/", expect=404).json()["error"]["code"] == "bad_handle"
    variables = {**os.environ, "ATOLL_TOKEN": world.token}
    for program in programs:
        for node in (world.nodes[0], world.nodes[-1]):
            for arguments, code, words in [
                (["get", share.name, "/missing", "-"], 1, "no such file"),
                (["get", "missing", "/file", "-"], 1, "missing"),
                (["create", share.name], 2, "exists"),
            ]:
                command = [program, "nfs", *arguments, "--endpoint", node.address]
                result = subprocess.run(command, env=variables, input="", capture_output=True, text=True, timeout=180)
                assert result.returncode == code and words in result.stderr, result


def begin_move(world, source, target):
    """Returns a volume that is returning to a region whose replica was deleted. Its chunks arrive slowly."""
    volume = Ledger(world, "volume", "moving", "--replicate-to", target.region)
    volume.fill_log(target)
    world.move(volume.id, source.region)
    volume.put_directory(source, 256, MIB // 4)
    world.cli("volume", "regions", volume.id, "--replicate-to", target.region)
    applied = replica(world, source, volume.id)["applied_index"]
    wait_for(lambda: (replica(world, target, volume.id) or {}).get("applied_index", 0) >= applied)
    return volume


def restart(world, node, writers):
    """The mounts of the regions that still have a node must make progress meanwhile."""
    node.process.terminate()
    assert node.process.wait(timeout=60) == 0, node.log
    wait_for_progress([writer for writer in writers if writer.region in {other.region for other in world.running}])
    world.restart(node)
    wait_for_progress(writers)


@pytest.mark.timeout(2400)
def test_a_rolling_upgrade_keeps_mounts_running_and_every_acknowledged_write(tmp_path, monkeypatch):
    previous, current = os.path.abspath(os.environ["PREVIOUS_ATOLL"]), os.environ["ATOLL_BINARY"]
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "journals"))
    monkeypatch.setenv("ATOLL_BINARY", previous)
    world = LinkedRegions(tmp_path, REGIONS)
    nodes, source, target = world.nodes, *world.nodes[3:]
    target.config["limits"]["repair_bytes_per_s"] = 64 << 10

    def levels(field="feature_level"):
        return {world.get(node, "/v1/status").json()[field] for node in nodes}

    with world:
        [old_level] = levels("supported_feature_level")
        wait_for(lambda: levels() == {old_level})
        moving = begin_move(world, source, target)
        share = Ledger(world, "nfs", "share", "--primary", "a")
        ledgers = [moving, share, Ledger(world, "volume", "data", "--home", "a")]
        volume = world.api(nodes[0]).create("volume", region="a", replicas_per_region=3).removeprefix("/filesystems/")
        world.api(nodes[0]).create("nfs", "nfs", region="a")
        monkeypatch.setenv("ATOLL_BINARY", current)

        with contextlib.ExitStack() as stack:
            writers = []
            # The mounts in region a fail over to another node. Those in b wait for their only node.
            for node in (nodes[0], source):
                for name, kind, options in [("nfs", "nfs", ()), ("committing", "volume", ()), ("staging", "volume", MANUAL)]:
                    point = stack.enter_context(mounted(previous, world, node, kind, tmp_path / f"{name}-{node.region}", *options))
                    writers.append(Writer(point, kind, node.region, is_staging=options == MANUAL))
            # The processes are forked before any thread starts.
            stack.enter_context(running(writers))
            stack.enter_context(writing(world, ledgers))
            wait_for_progress(writers)
            wait_for_writes(ledgers)
            backed_up = set(share.acknowledged)
            world.cli("backup", tmp_path / "backup", "share", "data", "volume", "nfs")

            for node in nodes:
                assert levels() == {old_level}
                with staged(previous, world, volume, writers):
                    restart(world, node, writers)
                    wait_for_writes(ledgers)
                assert_locks_are_held(writers)
                check_errors([previous, current], world, share)
                assert world.json("volume", "regions", moving.id)["changing"], "the move ended before the upgrade"
                print(f"upgraded {node.name}: feature level {max(levels())}, steps", {writer.name: writer.steps for writer in writers})
            [level] = levels("supported_feature_level")
            assert level > old_level, "PREVIOUS_ATOLL is not an earlier release"
            wait_for(lambda: levels() == {level})

            # These failovers open the old mounts' sessions at the new level.
            del target.config["limits"]["repair_bytes_per_s"]
            with staged(previous, world, volume, writers):
                for node in reversed(nodes):
                    restart(world, node, writers)
            assert_locks_are_held(writers)
            wait_for(lambda: not world.json("volume", "regions", moving.id)["changing"] and world.has_moved(moving.id, "c"), timeout=240)
            # The unmounts must commit these steps.
            wait_for_progress(writers)

        world.move(moving.id, "abc")
        verify(world, ledgers)
        assert "replicas agree" in world.cli("doctor").stdout
        for kind in ("volume", "nfs"):
            with mounted(current, world, nodes[-1], kind, tmp_path / f"new-{kind}") as point:
                for writer in writers:
                    if writer.kind == kind:
                        check_written(point / writer.name, writer)
        world.cli("restore", tmp_path / "backup", "share", "--as", "restored")
        world.cli("nfs", "get", "restored", "/", tmp_path / "restored")
        restored = files_in(tmp_path / "restored")
        assert all(restored.get(path) == content(path, share.acknowledged[path]) for path in backed_up)
