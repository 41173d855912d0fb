"""Upgrades a cluster from PREVIOUS_ATOLL to ATOLL_BINARY while mounts of PREVIOUS_ATOLL write. `make test-upgrade` runs it."""

import contextlib
import fcntl
import multiprocessing
import os
import random
import subprocess

import pytest

from clusters import wait_for
from mounts import MANUAL, files_in, is_mounted, run, sync
from rolling_upgrade import REGIONS, connect, create_filesystems, have_applied_the_same, is_alive_everywhere, status

# Inline, of one chunk, and of several.
SIZES = [40, 3_000, 70_000, 600_000]
FSYNC_EVERY, COMMIT_EVERY = 3, 5
#: Enough for every size, an fsync and a commit.
STEPS_PER_PHASE = 6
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
def mounted(program, deployment, node, kind, point, *options):
    """Mounts the file system that is named after its kind. The unmount must be clean."""
    point.mkdir()
    variables = {**os.environ, "ATOLL_ENDPOINT": node.address, "ATOLL_TOKEN": deployment.token}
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
            while not self.stopping.wait(0.05):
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
def writing(writers):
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
def staged(program, deployment, volume, writers):
    """The staging writers have uncommitted files throughout the block. A commit after it must publish them."""

    def response_code(path):
        with connect(deployment, deployment.nodes[0]) as client:
            return client.get(f"/filesystems/{volume}/files/{path}").status_code

    # The last commit may include the step in progress.
    paths = {writer: f"{writer.name}/{writer.steps + 1}" for writer in writers if writer.is_staging}
    wait_for_progress(writers)
    yield
    for writer, path in paths.items():
        assert response_code(path) == 404, f"{path} was published without a commit"
        run(program, "volume", "commit", writer.point)
        wait_for(lambda path=path: response_code(path) == 200)


def verify(directory, writer):
    found, expected = files_in(directory), writer.expected()
    wrong = sorted(name for name in found.keys() | expected.keys() if found.get(name) != expected.get(name))
    assert not wrong, f"{writer.name} has missing, surplus or different files"


@pytest.mark.timeout(1800)
def test_old_mounts_write_throughout_an_upgrade(deploy, monkeypatch, tmp_path):
    previous, current = os.path.abspath(os.environ["PREVIOUS_ATOLL"]), os.environ["ATOLL_BINARY"]
    monkeypatch.setenv("ATOLL_MOUNT_RECORDS", str(tmp_path / "records"))
    monkeypatch.setenv("ATOLL_MOUNT_JOURNALS", str(tmp_path / "journals"))
    with monkeypatch.context() as old:
        old.setenv("ATOLL_BINARY", previous)
        deployment = deploy(len(REGIONS))
        for node, region in zip(deployment.nodes, REGIONS, strict=True):
            node.region = node.config["node"]["region"] = node.config["bootstrap"][node.id - 1]["region"] = region
        deployment.start()
    nodes = deployment.nodes

    def levels():
        return {status(deployment, node)["feature_level"] for node in nodes}

    old_level = status(deployment, nodes[0])["supported_feature_level"]
    wait_for(lambda: is_alive_everywhere(deployment) and levels() == {old_level})
    volume, _ = create_filesystems(deployment)

    with contextlib.ExitStack() as stack:
        writers = []
        # The mounts in region a fail over to another node. Those in b wait for their only node.
        for node in (nodes[0], nodes[3]):
            for name, kind, options in [("nfs", "nfs", ()), ("committing", "volume", ()), ("staging", "volume", MANUAL)]:
                point = stack.enter_context(mounted(previous, deployment, node, kind, tmp_path / f"{name}-{node.region}", *options))
                writers.append(Writer(point, kind, node.region, is_staging=options == MANUAL))
        stack.enter_context(writing(writers))
        wait_for_progress(writers)
        wait_for(lambda: deployment.cli("doctor", check=False).returncode == 0)
        deployment.cli("backup", tmp_path / "backup")

        for node in nodes:
            assert levels() == {old_level}
            with staged(previous, deployment, volume, writers):
                node.process.terminate()
                assert node.process.wait(timeout=60) == 0, node.log
                served = {other.region for other in nodes if other is not node}
                wait_for_progress([writer for writer in writers if writer.region in served])
                node.start()
                wait_for(node.is_ready)
                wait_for(lambda: is_alive_everywhere(deployment))
                if node is nodes[-1]:
                    new_level = status(deployment, node)["supported_feature_level"]
                    assert new_level > old_level, "PREVIOUS_ATOLL is not an earlier release"
                    wait_for(lambda new_level=new_level: levels() == {new_level})
                wait_for_progress(writers)
            assert_locks_are_held(writers)
            print(f"upgraded {node.name}: feature level {max(levels())}, steps", {writer.name: writer.steps for writer in writers})

        # This failover opens the old mounts' sessions at the new level.
        with staged(previous, deployment, volume, writers):
            for node in nodes[:4]:
                node.process.terminate()
                assert node.process.wait(timeout=60) == 0, node.log
                node.start()
                wait_for(node.is_ready)
                wait_for(lambda: is_alive_everywhere(deployment))
                wait_for_progress(writers)
        assert_locks_are_held(writers)
        # The unmounts must commit these steps.
        wait_for_progress(writers)

    wait_for(lambda: have_applied_the_same(deployment))
    findings = deployment.cli("doctor").stdout
    assert "3/3 Raft groups have a leader; replicas agree" in findings, findings
    for kind in ("volume", "nfs"):
        with mounted(current, deployment, nodes[-1], kind, tmp_path / f"new-{kind}") as point:
            for writer in writers:
                if writer.kind == kind:
                    verify(point / writer.name, writer)
    print(f"all {sum(writer.steps + 1 for writer in writers)} files of {len(writers)} old mounts were read back through new mounts")
