"""Divides the tests into jobs, and decides which jobs may run at the same time."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

#: Set by `make test-long`. The tests read the same variable.
IS_LONG = os.environ.get("ATOLL_TEST_LONG") == "1"

PROCESSES = r"^ProcessTests\."
# These measure time or processor use.
TIMED = PROCESSES + r".*/(FailoverTests/|RegionsTests/|StartTests/nineNodesStartAndIdle)"
# These talk over sockets inside the test process. Beside tests that compute, their connections would time out.
SOCKETS = r"^(AtollClient|FileService|HTTPAPI|NFSServer|Transport)Tests\."
# These have time limits, so they must not run at a low priority.
THREADS = r"^(FUSEMount|NodeRuntime|PacketRouter|Storage)Tests\.|^NodeCoreTests\.MountStack"
TIDY = r"^TidyTests\."

# Process tests, longest first. The suites of one job run in turn: the NFS tests share the name of their client kernel.
PROCESS_JOBS = {
    "nfs": "NFS[A-Za-z]*Tests",
    "mounts-a-l": "Mount[A-L][A-Za-z]*Tests",
    "mounts-m-z": "Mount[M-Z][A-Za-z]*",
    "compare": "(Compare|LiveNetwork)Tests",
    "bench": "BenchTests",
    "losses": "(Disk|Fault|NodeSet|Repair|Upkeep|Wait)Tests",
    "kills": "KillTests",
}
COMPUTING_JOBS = {
    "simulation": r"^(Storage)?SimulationTests\.(?!ScenarioTests\b)",
    "scenarios": r"^SimulationTests\.ScenarioTests/",
    "node-core": r"^NodeCoreTests\.(?!MountStack)",
}


@dataclass(frozen=True)
class Job:
    name: str
    command: list[str]
    #: A pattern that the output must contain. It catches a filter that selects no test.
    expected: str = ""


@dataclass(frozen=True)
class Queue:
    """Jobs that start in order, at most `width` at a time."""

    width: int
    jobs: list[Job]


def swift(bundle: Path, name: str, only: str, skip: list[str], parallel: bool = False) -> Job:
    command = [str(bundle), "--testing-library", "swift-testing", "--filter", only]
    for pattern in skip:
        command += ["--skip", pattern]
    # A process that starts while another is being started can inherit its descriptors, so process tests run in turn.
    return Job(name, command if parallel else [*command, "--no-parallel"], "Test run with [1-9]")


def in_background(job: Job) -> Job:
    return Job(job.name, ["chrt", "--idle", "0", *job.command], job.expected)


def stages(bundle: Path, program: Path, scratch: Path) -> list[list[Queue]]:
    """The stages run in turn, and the queues of a stage at the same time. Every Swift test is in exactly one job."""
    processors = len(os.sched_getaffinity(0))

    def make(target: str) -> Job:
        # `make test` has prepared the environment. Installing into it again would break the jobs that are using it.
        command = ["make", "--no-print-directory", "--old-file=python-environment"]
        # Without a program, test-kubernetes builds the release image.
        binary = "" if target == "test-kubernetes" else program
        return Job(target, [*command, target, f"SCRATCH={scratch}", f"ATOLL_BINARY={binary}"])

    suites = {name: f"{PROCESSES}.*/{pattern}/" for name, pattern in PROCESS_JOBS.items()}
    waiting = [swift(bundle, name, pattern, [TIMED]) for name, pattern in suites.items()]
    commands = swift(bundle, "commands", PROCESSES, [TIMED, *suites.values()])
    waiting[1:1] = [make("test-operator"), make("test-mounts"), make("test-python"), commands, make("test-browser")]
    if shutil.which("micromamba"):
        waiting.insert(4, make("test-s3"))
    else:
        print("Skipping test-s3: it needs micromamba to install the S3 servers and clients.")
    waiting += [swift(bundle, "threads", THREADS, []), make("docs-check")]

    computing = [swift(bundle, name, pattern, []) for name, pattern in COMPUTING_JOBS.items()]
    computing.append(swift(bundle, "cores", ".", [PROCESSES, SOCKETS, THREADS, TIDY, *COMPUTING_JOBS.values()]))
    computing.append(swift(bundle, "tidy", TIDY, []))

    long_only = ["test-client", "test-upgrade", "hashes", "soak-mount"] if IS_LONG else []
    if IS_LONG:
        # With its 200 rounds it is the longest job.
        waiting.sort(key=lambda job: job.name != "kills")
        if os.geteuid() != 0:
            print("Skipping test-dist and test-containers: they need root.")
        elif not shutil.which("micromamba"):
            long_only.append("test-dist")
            print("Skipping test-containers: it needs micromamba to install helm and docker-compose.")
        else:
            long_only += ["test-dist", "test-containers"]
        if not shutil.which("linux.uml"):
            print("Skipping test-old-kernel and test-systemd: they need the package user-mode-linux.")
        elif os.geteuid() != 0:
            long_only.append("test-old-kernel")
            print("Skipping test-systemd: it needs root.")
        else:
            long_only += ["test-old-kernel", "test-systemd"]
        # The script prints its reason for skipping.
        if subprocess.call([Path(__file__).resolve().parents[1] / "Kubernetes/cluster/supported.sh"]) == 0:
            long_only.append("test-kubernetes")

    return [
        [Queue(1, [swift(bundle, "sockets", SOCKETS, [], parallel=True), swift(bundle, "timed", TIMED, [])])],
        # Tests that start processes mostly wait. Those that only compute get the processor time that is left.
        [Queue(min(processors + 1, 4), waiting), Queue(processors, [in_background(job) for job in computing])],
        # Most of these build something, so they run in turn.
        [Queue(1, [make(target) for target in long_only])],
    ]
