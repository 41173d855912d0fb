"""A node commits for a mount that has been silent for 40 s, and a mount commits a file that stays open.

Each test has a `case` parameter. One fixture prepares a volume for every selected case, so the tests share one wait.
"""

import contextlib
import shutil
import signal
import subprocess
import sys
import time
import uuid
from dataclasses import dataclass

import pytest

from clusters import wait_for
from mounts import HOME, LOCAL, MANUAL, THIRD, Faults, Filesystem, files_in, run
from recoveries import COMMITTED, RARELY, RECOVERED, assert_set_aside, commit_file, conflicts, stage

pytestmark = pytest.mark.timeout(600)
SILENCE_S = 40
DEADLINE_S = 120

LOG_WRITER = """
import os, select, sys
log = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT, 0o644)
os.write(log, b"step\\n")
print("written", flush=True)
while not select.select([sys.stdin], [], [], 0.5)[0]:
    if sys.argv[2] == "appending":
        os.write(log, b"step\\n")
"""


@dataclass(frozen=True, eq=False)
class Case:
    #: Names the method of `Scene` that runs before the wait.
    event: str
    #: Whether the mount's node restarts after the wait.
    restarts: bool = False
    options: tuple = RARELY
    #: For the test, or for the log writer.
    variant: str = ""


def case(event, variant="", *, long=False, restarts=False, options=RARELY):
    name = "-".join(filter(None, [event, variant, restarts and "restarted"]))
    return pytest.param(Case(event, restarts, options, variant), id=name, marks=[pytest.mark.long] if long else [])


def cases(*parameters):
    return pytest.mark.parametrize("case", parameters)


class Scene:
    """One case's volume and mount. It has its own records, so commands for other cases never touch its mount."""

    def __init__(self, case, cluster, nodes, directory):
        self.case, self.records, self.writer = case, directory / "records", None
        self.volume = Filesystem(cluster, nodes, "volume", f"test-{uuid.uuid4().hex[:12]}", directory, [])

    @contextlib.contextmanager
    def environment(self):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("ATOLL_MOUNT_RECORDS", str(self.records))
            yield

    def begin(self):
        self.version = self.volume.put(COMMITTED)
        self.point, self.process = self.volume.mount_in_foreground(*self.case.options, region=LOCAL if self.case.restarts else THIRD)
        getattr(self, self.case.event)()

    def killed(self):
        stage(self.point)
        self.process.kill()
        self.process.wait()

    def lost(self):
        self.killed()
        run("fusermount3", "-uz", self.point)
        shutil.rmtree(self.records)

    def overtaken(self):
        self.killed()
        self.version = self.volume.put({"app/data": b"newer"})

    def succeeded(self):
        self.killed()
        self.successor = self.volume.directory / "successor"
        self.successor.mkdir()
        self.volume.points.append(self.successor)
        self.volume.mount(*RARELY, region=HOME, point=self.successor)

    def stopped(self):
        stage(self.point)
        self.process.send_signal(signal.SIGSTOP)

    def logging(self):
        """In its own process, because each child process of the test would flush the file."""
        command = [sys.executable, "-c", LOG_WRITER, self.point / "app/train.log", self.case.variant]
        self.writer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.writer.stdout.readline() == "written\n"

    def is_settled(self):
        if self.case.event == "overtaken":
            return conflicts(self.volume)
        if self.case.event == "logging":
            return self.volume.published().get("app/train.log")
        return self.case.options == MANUAL or self.volume.versions()[-1] > self.version

    def close(self):
        for process in self.volume.processes:
            process.send_signal(signal.SIGCONT)
        if self.writer:
            self.writer.communicate(timeout=60)
        with self.environment():
            self.volume.close()


@pytest.fixture(scope="module")
def scenes(request, cluster, nodes, tmp_path_factory):
    """The scenes by case, after the wait. A missed deadline fails only the tests of the cases that missed it."""
    selected = [item.callspec.params["case"] for item in request.session.items if item.path == request.path]
    prepared = {}
    with contextlib.ExitStack() as stack:
        # A mount for which nothing must be published is silent for the longest time.
        for each in sorted(selected, key=lambda each: each.options != MANUAL):
            prepared[each] = scene = Scene(each, cluster, nodes, tmp_path_factory.mktemp(each.event))
            stack.callback(scene.close)
            with scene.environment():
                scene.begin()
        pending, deadline = list(prepared.values()), time.monotonic() + DEADLINE_S
        time.sleep(SILENCE_S + 2)
        while (pending := [scene for scene in pending if not scene.is_settled()]) and time.monotonic() < deadline:
            time.sleep(1)
        if any(each.restarts for each in selected):
            Faults(cluster).restart_node()
            wait_for(lambda: all(one["status"] == "alive" for api in nodes.values() for one in api("GET", "/members").json()["members"]))
        yield prepared


@pytest.fixture
def scene(scenes, case):
    with scenes[case].environment():
        yield scenes[case]


@cases(case("lost"))
def test_the_files_of_a_lost_machine_are_published(scene):
    assert scene.volume.published() == RECOVERED
    assert conflicts(scene.volume) == []


@cases(
    case("killed", "unmount"),
    case("killed", "mount", restarts=True),
    case("killed", "mount", long=True),
    case("killed", "unmount", restarts=True, long=True),
)
def test_a_later_recovery_does_not_repeat_the_commit(cluster, scene):
    volume, point, newer = scene.volume, scene.point, RECOVERED | {"app/log": b"newer"}
    assert volume.published() == RECOVERED
    version = volume.put({"app/log": b"newer"})
    if scene.case.variant == "mount":
        volume.mount(*RARELY, region=LOCAL if scene.case.restarts else THIRD, point=point)
        assert files_in(point) == newer
    cluster.cli("unmount", point)
    assert volume.published() == newer
    assert volume.versions()[-1] == version and conflicts(volume) == []


@cases(case("overtaken"), case("overtaken", restarts=True, long=True))
def test_changes_that_are_older_than_their_directory_are_set_aside(cluster, scene):
    assert conflicts(scene.volume), "the node has set nothing aside"
    assert_set_aside(scene.volume)
    result = cluster.cli("unmount", scene.point, check=False)
    assert result.returncode == 1 and "set aside" in result.stderr, result
    assert scene.volume.published() == COMMITTED | {"app/data": b"newer"}
    assert_set_aside(scene.volume)


@cases(case("stopped", long=True), case("stopped", restarts=True))
def test_a_mount_that_resumes_continues_from_the_commit_of_its_node(cluster, scene):
    volume, point, files = scene.volume, scene.point, RECOVERED | {"app/log": b"newer"}
    assert volume.published() == RECOVERED
    scene.process.send_signal(signal.SIGCONT)
    assert files_in(point) == RECOVERED
    (point / "app/closed").unlink()
    del files["app/closed"]
    commit_file(volume, point, "app/log")
    assert volume.published() == files_in(point) == files
    (point / "logs/file").write_bytes(b"last")
    cluster.cli("unmount", point)
    assert volume.published() == files | {"logs/file": b"last"}
    assert conflicts(volume) == []


@cases(case("killed", options=MANUAL), case("stopped", options=MANUAL, long=True))
def test_nothing_is_published_for_a_mount_without_background_commits(cluster, scene):
    assert scene.volume.versions()[-1] == scene.version and conflicts(scene.volume) == []
    scene.process.send_signal(signal.SIGCONT)
    cluster.cli("unmount", scene.point)
    assert scene.volume.published() == RECOVERED


@cases(case("succeeded"))
def test_a_successor_that_missed_the_commit_withdraws_it(scene):
    assert scene.volume.published() == RECOVERED
    assert files_in(scene.successor) == COMMITTED
    commit_file(scene.volume, scene.successor, "app/data")
    assert scene.volume.published() == COMMITTED | {"app/data": b"newer"}
    assert_set_aside(scene.volume)


@cases(case("succeeded", long=True))
def test_a_successor_in_another_directory_keeps_the_commit(scene):
    commit_file(scene.volume, scene.successor, "other/file")
    assert scene.volume.published() == RECOVERED | {"other/file": b"newer"}
    assert conflicts(scene.volume) == []


@cases(case("logging", "appending", options=()), case("logging", "idle", options=(), long=True))
def test_a_file_that_stays_open_is_committed(scene):
    assert scene.writer.poll() is None
    log = scene.volume.published().get("app/train.log")
    assert log and log == b"step\n" * log.count(b"\n")
