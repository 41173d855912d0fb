"""Writes survive the deletion of a pod, the loss of its mount process, and upgrades."""

import pytest

from kube import on_machine, wait_for
from releases import NEXT_IMAGE
from workloads import inline

KINDS = ["volume", "nfs"]
#: Prints the number of each file once it is synced, and exits at the first error. Some files are inline, and some have chunks.
WRITER = """
trap exit TERM
mkdir /data/files
for number in $(seq 100000); do
    seq $number $((number + number % 3 * 20000)) >/data/files/$number
    sync /data/files/$number
    echo $number
    sleep 0.3
done
"""


def uncommitted(name):
    """A volume without background commits."""
    return inline(name, create="true", commitEvery="0")


def lost_files(nodes, kind, numbers, copy):
    """Those of the writer's files that are missing or wrong."""
    nodes.cli(kind, "get", f"busy-{kind}", "/files", copy)
    found = {int(path.name): path.read_text() for path in copy.rglob("*") if path.is_file()}
    return [n for n in numbers if found.get(n) != "".join(f"{line}\n" for line in range(n, n + n % 3 * 20000 + 1))]


def test_deleting_a_pod_commits_its_last_write(apps, nodes):
    apps.start("writer", uncommitted("last"), "trap 'printf last >/data/file; exit' TERM; echo started; sleep 86400 & wait")
    wait_for(lambda: apps.logs("writer"))
    apps.kubectl("delete", "pod", "writer")
    assert nodes.read("last", "/file") == "last"


def test_failed_last_commit_is_reported_and_retried(apps, nodes):
    apps.start("writer", uncommitted("full"))
    apps.shell("writer", "seq 500000 >/data/file; sync /data/file")
    nodes.cli("volume", "configure", "full", "--quota-bytes=1MiB")
    apps.kubectl("delete", "pod", "writer", "--wait=false")
    assert "quota" in wait_for(lambda: apps.events("writer", "CommitFailed"))[0]
    assert apps.get("pod", "writer")["metadata"]["deletionTimestamp"]
    nodes.cli("volume", "configure", "full", "--quota-bytes=1GiB")
    apps.wait("pod/writer", "delete")
    assert len(nodes.read("full", "/file").split()) == 500000


def test_lost_writes_are_reported_and_release_the_pod(apps, nodes):
    apps.start("writer", uncommitted("deleted"))
    apps.shell("writer", "printf lost >/data/file; sync /data/file")
    nodes.cli("volume", "delete", "deleted", "--yes")
    apps.kubectl("delete", "pod", "writer", "--timeout=300s")
    wait_for(lambda: apps.events("writer", "CommitFailed"))


@pytest.mark.parametrize("fault", ["kill-mounts", "kill-mounter", "replace-mounter"])
def test_synced_writes_survive_the_mount_process(apps, nodes, driver, fault):
    apps.start("volume", uncommitted(fault), propagation="HostToContainer")
    apps.start("nfs", inline(f"{fault}-nfs", kind="nfs", create="true"), propagation="HostToContainer")
    probe = {"exec": {"command": ["stat", "-f", "/data"]}, "periodSeconds": 2, "timeoutSeconds": 30}
    apps.start("probed", uncommitted(fault), restart="Always", probe=probe)
    before = apps.containers()
    for pod in before:
        apps.shell(pod, f"printf synced >/data/{pod}; sync /data/{pod}")

    # The machine has its own PID namespace, so these are the cluster's processes.
    [mounter] = on_machine("pgrep", "--full", "^/usr/bin/atoll csi mounter").stdout.split()
    mounts = on_machine("pgrep", "--parent", mounter).stdout.split()
    if fault == "replace-mounter":
        driver.kubectl("delete", "pod", *driver.pods("mounter"))
    else:
        on_machine("kill", "-KILL", *(mounts if fault == "kill-mounts" else [mounter]))

    wait_for(lambda: apps.containers()["probed"] not in ([], before["probed"]))
    for pod in before:
        wait_for(lambda pod=pod: apps.shell(pod, f"stat -f /data >&2; cat /data/{pod}", check=False).stdout == "synced")
        apps.shell(pod, f"printf ' again' >>/data/{pod}")
    assert all(apps.containers()[pod] == before[pod] for pod in KINDS)
    apps.kubectl("delete", "pods", "--all", "--timeout=300s")
    assert nodes.read(fault, "/volume") == nodes.read(fault, "/probed") == nodes.read(f"{fault}-nfs", "/nfs", "nfs") == "synced again"


def test_rolling_update_under_writes_loses_nothing(apps, nodes, driver, tmp_path):
    def acknowledged(kind):
        return [int(line) for line in apps.logs(kind).splitlines()]

    def wait_for_more_writes():
        wanted = {kind: len(acknowledged(kind)) + 5 for kind in KINDS}
        wait_for(lambda: all(len(acknowledged(kind)) >= wanted[kind] for kind in KINDS))

    for kind in KINDS:
        apps.start(kind, inline(f"busy-{kind}", kind=kind, create="true"), WRITER)
    wait_for_more_writes()
    writers, mounters, replaced = apps.containers(), driver.pods("mounter"), nodes.pods() | driver.pods("driver")

    nodes.upgrade({"image": NEXT_IMAGE})
    driver.upgrade({"image": NEXT_IMAGE})
    nodes.wait_for_rollout("deployment/atoll-updater")
    wait_for_more_writes()
    assert not any(containers in replaced.values() for containers in (nodes.pods() | driver.pods("driver")).values())
    assert apps.containers() == writers and driver.pods("mounter") == mounters

    for kind in KINDS:
        numbers = acknowledged(kind)
        apps.kubectl("delete", "pod", kind)
        assert lost_files(nodes, kind, numbers, tmp_path / kind) == []
        # The check must notice a missing file and a truncated one.
        nodes.cli(kind, "rm", f"busy-{kind}", "/files/2")
        nodes.cli(kind, "rm", f"busy-{kind}", "/files/4")
        nodes.cli(kind, "put", f"busy-{kind}", "-", "/files/4", input="4\n")
        assert lost_files(nodes, kind, numbers, tmp_path / f"{kind}-damaged") == [2, 4]
