"""Writes survive the deletion of a pod, the loss of its mount process, and upgrades."""

import json
import re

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
    apps.kubectl("delete", "pod", "writer", "--wait=false")
    # The pod stays for as long as an undelete could save its writes.
    notice = wait_for(lambda: [event for event in apps.events("writer", "CommitFailed") if "is in the trash" in event])[0]
    assert apps.get("pod", "writer")["metadata"]["deletionTimestamp"]
    nodes.cli("volume", "delete", re.search(r"undelete (vo-\w+)", notice)[1], "--permanent", "--yes")
    apps.wait("pod/writer", "delete")


def mount_processes():
    """The machine has its own PID namespace, so these are the cluster's processes."""
    return on_machine("pgrep", "--full", "^/usr/bin/atoll mount").stdout.split()


def test_synced_writes_survive_the_mount_process(apps, nodes):
    # If the second pod created its directory, both would change the root, and the later recovery would be set aside.
    nodes.cli("volume", "create", "killed")
    nodes.cli("volume", "put", "killed", "-", "/sub/existing", input="")
    apps.start("volume", uncommitted("killed"), propagation="HostToContainer")
    apps.start("nfs", inline("killed-nfs", kind="nfs", create="true"), propagation="HostToContainer")
    probe = {"exec": {"command": ["stat", "-f", "/data"]}, "periodSeconds": 2, "timeoutSeconds": 30}
    apps.start("probed", uncommitted("killed"), restart="Always", probe=probe, subPath="sub")
    before = apps.containers()
    for pod in before:
        apps.shell(pod, f"printf synced >/data/{pod}; sync /data/{pod}")
    apps.start("reader", uncommitted("killed"), propagation="HostToContainer", readOnly=True)
    on_machine("kill", "-KILL", *mount_processes())

    wait_for(lambda: apps.containers()["probed"] not in ([], before["probed"]))
    for pod in before:
        wait_for(lambda pod=pod: apps.shell(pod, f"stat -f /data >&2; cat /data/{pod}", check=False).stdout == "synced")
        apps.shell(pod, f"printf ' again' >>/data/{pod}")
        wait_for(lambda pod=pod: apps.events(pod, "MountRestarted"))
    assert all(apps.containers()[pod] == before[pod] for pod in KINDS)
    assert len(wait_for(lambda: apps.events("reader", "MountRestarted"))) == 1
    assert apps.shell("reader", "touch /data/refused", check=False).returncode != 0
    apps.kubectl("delete", "pods", "--all", "--timeout=300s")
    assert (
        nodes.read("killed", "/volume") == nodes.read("killed", "/sub/probed") == nodes.read("killed-nfs", "/nfs", "nfs") == "synced again"
    )


def test_open_files_outlive_the_mounter(apps, nodes, driver):
    script = "trap exit TERM; exec 3>/data/log; for number in $(seq 100000); do echo $number >&3; echo $number; sleep 0.2; done"
    for kind in KINDS:
        apps.start(kind, inline(f"outlived-{kind}", kind=kind, create="true"), script, subPath="sub")
    containers, processes = apps.containers(), mount_processes()

    def kill():
        on_machine("pkill", "-KILL", "--full", "^/usr/bin/atoll csi mounter")

    def replace():
        driver.kubectl("delete", "pod", *driver.pods("mounter"))

    def upgrade():
        driver.upgrade({"mounter": {"podAnnotations": {"changed": "yes"}}})

    for fault in (kill, replace, upgrade):
        before = list(driver.pods("mounter").values())
        fault()
        wait_for(lambda before=before: list(driver.pods("mounter").values()) not in (before, [], [[]]))
    # The mounts must still resolve names and verify certificates, although their container has been removed.
    for pod in nodes.pods():
        nodes.kubectl("delete", "pod", pod)
        nodes.wait(f"pod/{pod}", "condition=Ready")
    for kind in KINDS:
        apps.shell(kind, "printf later >/data/later; sync /data")
    assert (apps.containers(), mount_processes()) == (containers, processes)

    for kind in KINDS:
        assert not apps.events(kind, "MountRestarted")
        written = apps.logs(kind)
        apps.kubectl("delete", "pod", kind)
        assert nodes.read(f"outlived-{kind}", "/sub/log", kind).startswith(written)
        assert nodes.read(f"outlived-{kind}", "/sub/later", kind) == "later"


def test_a_token_rotates_under_running_pods(apps, nodes):
    old, new = (json.loads(nodes.cli("token", "create", name, "--write", "--json").stdout) for name in ("old", "new"))
    apps.add_token("rotated", old["token"])
    for kind in KINDS:
        apps.start(kind, inline(f"rotated-{kind}", "rotated", kind=kind, create="true"), WRITER)
    containers = apps.containers()
    apps.kubectl("patch", "secret", "rotated", "--patch", json.dumps({"stringData": {"token": new["token"]}}))
    wait_for(lambda: all(apps.events(kind, "TokenReplaced") for kind in KINDS))
    nodes.cli("token", "revoke", old["id"])
    wanted = {kind: len(apps.logs(kind).split()) + 40 for kind in KINDS}
    wait_for(lambda: all(len(apps.logs(kind).split()) >= wanted[kind] for kind in KINDS))
    assert apps.containers() == containers
    for kind in KINDS:
        apps.shell(kind, "printf last >/data/last")
        apps.kubectl("delete", "pod", kind, "--timeout=300s")
        assert nodes.read(f"rotated-{kind}", "/last", kind) == "last"


def test_deleting_a_pod_during_an_outage_loses_nothing_that_it_synced(apps, nodes):
    apps.start("writer", uncommitted("outage"))
    apps.shell("writer", "seq 500000 >/data/file; sync /data/file")
    nodes.kubectl("scale", "statefulset/atoll", "--replicas=0")
    try:
        wait_for(lambda: not nodes.get("pods", "--selector=app.kubernetes.io/name=atoll")["items"])
        apps.kubectl("delete", "pod", "writer", "--force", "--grace-period=0")
        wait_for(lambda: apps.events("writer", "CommitFailed"))
    finally:
        nodes.kubectl("scale", "statefulset/atoll", "--replicas=3")
    wait_for(lambda: len(nodes.read("outage", "/file").split()) == 500000)
    nodes.wait("statefulset/atoll", "jsonpath={.status.availableReplicas}=3")


def test_rolling_update_under_writes_loses_nothing(apps, nodes, driver, tmp_path):
    def acknowledged(kind):
        return [int(line) for line in apps.logs(kind).splitlines()]

    def wait_for_more_writes():
        wanted = {kind: len(acknowledged(kind)) + 5 for kind in KINDS}
        wait_for(lambda: all(len(acknowledged(kind)) >= wanted[kind] for kind in KINDS))

    for kind in KINDS:
        apps.start(kind, inline(f"busy-{kind}", kind=kind, create="true"), WRITER)
    wait_for_more_writes()
    writers, replaced = apps.containers(), nodes.pods() | driver.pods("driver") | driver.pods("mounter")

    nodes.upgrade({"image": NEXT_IMAGE})
    driver.upgrade({"image": NEXT_IMAGE})
    nodes.wait_for_rollout("deployment/atoll-updater")
    wait_for_more_writes()
    assert not any(
        containers in replaced.values() for containers in (nodes.pods() | driver.pods("driver") | driver.pods("mounter")).values()
    )
    assert apps.containers() == writers

    for kind in KINDS:
        numbers = acknowledged(kind)
        apps.kubectl("delete", "pod", kind)
        assert lost_files(nodes, kind, numbers, tmp_path / kind) == []
        # The check must notice a missing file and a truncated one.
        nodes.cli(kind, "rm", f"busy-{kind}", "/files/2")
        nodes.cli(kind, "rm", f"busy-{kind}", "/files/4")
        nodes.cli(kind, "put", f"busy-{kind}", "-", "/files/4", input="4\n")
        assert lost_files(nodes, kind, numbers, tmp_path / f"{kind}-damaged") == [2, 4]
