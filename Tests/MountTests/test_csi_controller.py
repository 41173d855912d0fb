"""The CSI Controller service, called as the provisioner and the resizer call it."""

import errno
import os
import uuid

import pytest

import csi_client
from csi_client import Client, entries
from kubelets import Daemon, Kubelet, fails
from mounts import LOCAL_NODE, MIB

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter needs root")

MOUNT = {"mount": {}, "access_mode": {"mode": csi_client.MULTI_NODE_MULTI_WRITER}}


@pytest.fixture(scope="module")
def kubelet(cluster, nodes):
    with Kubelet(cluster, nodes[LOCAL_NODE].address) as running:
        yield running


@pytest.fixture(scope="module")
def call(cluster, nodes, kubelet):
    controller = Daemon(kubelet.directory, "controller", cluster.program, "csi", "controller", "--endpoint", nodes[LOCAL_NODE].address)
    controller.start()
    yield Client(controller.socket)
    assert controller.stop() == 0


@pytest.fixture
def claim(cluster):
    """A CreateVolume request."""
    return {
        "name": f"pvc-{uuid.uuid4()}",
        "capacity_range": {"required_bytes": MIB},
        "volume_capabilities": [MOUNT],
        "secrets": entries({"token": cluster.token}),
    }


def names(cluster, kind="volume"):
    return cluster.cli(kind, "list", "--json").stdout


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_a_claim_is_created_mounted_expanded_and_deleted(cluster, kubelet, call, claim, kind):
    assert [each.rpc.type for each in call("ControllerGetCapabilities").capabilities] == [
        csi_client.CREATE_DELETE_VOLUME,
        csi_client.EXPAND_VOLUME,
        csi_client.CONTROLLER_ACCESS_MODES,
    ]
    claim["parameters"] = entries({"kind": kind, "owner": "999:998", "mode": "770", "csi.storage.k8s.io/pvc/name": "data"})
    volume = call("CreateVolume", **claim).volume
    assert volume.capacity_bytes == MIB and call("CreateVolume", **claim).volume == volume
    with fails("ALREADY_EXISTS"):
        call("CreateVolume", **{**claim, "capacity_range": {"required_bytes": 2 * MIB}})
    named = {"volume_id": volume.volume_id, "secrets": claim["secrets"]}
    assert len(call("ValidateVolumeCapabilities", **named, volume_capabilities=[MOUNT]).confirmed.volume_capabilities) == 1
    assert not call("ValidateVolumeCapabilities", **named, volume_capabilities=[{"block": {}}]).HasField("confirmed")

    context = {entry.key: entry.value for entry in volume.volume_context}

    def fill(pod):
        with open(pod.path / "file", "wb") as file:
            file.write(os.urandom(2 * MIB))
            file.flush()
            os.fsync(file)

    pod = kubelet.publish(**context)
    assert (pod.path.stat().st_uid, pod.path.stat().st_gid, pod.path.stat().st_mode & 0o777) == (999, 998, 0o770)
    with pytest.raises(OSError) as raised:
        fill(pod)
    assert raised.value.errno in (errno.EDQUOT, errno.ENOSPC)
    for size in (8 * MIB, 8 * MIB, MIB):
        assert not call("ControllerExpandVolume", **named, capacity_range={"required_bytes": size}).node_expansion_required
    fill(pod)
    pod.unpublish()

    for _ in range(2):
        call("DeleteVolume", **named)
    assert claim["name"] not in names(cluster, kind)
    # A later file system of that name is not the claim's.
    cluster.cli(kind, "create", claim["name"])
    call("DeleteVolume", **named)
    with fails("NOT_FOUND"):
        kubelet.publish(**context)
    cluster.cli(kind, "delete", claim["name"], "--yes")


def test_a_storage_class_sets_the_retention(cluster, call, claim):
    for wrong in ({"keepVersions": "0"}, {"keepFor": "0s"}, {"keepFor": "week"}, {"kind": "nfs", "keepVersions": "2"}):
        with fails("INVALID_ARGUMENT", "keep"):
            call("CreateVolume", **claim, parameters=entries(wrong))
    volume = call("CreateVolume", **claim, parameters=entries({"keepVersions": "2", "keepFor": "12h"})).volume
    assert "the last 2 versions, for up to 12h" in cluster.cli("volume", "status", claim["name"]).stdout
    call("DeleteVolume", volume_id=volume.volume_id, secrets=claim["secrets"])


def test_it_deletes_only_what_it_has_created_and_nobody_has_renamed(cluster, call, claim, volume):
    for handle in (volume.name, volume.id):
        call("DeleteVolume", volume_id=handle, secrets=claim["secrets"])
    handle = call("CreateVolume", **claim).volume.volume_id
    cluster.cli("volume", "rename", claim["name"], f"kept-{volume.name}", "--yes")
    with fails("FAILED_PRECONDITION", "renamed"):
        call("DeleteVolume", volume_id=handle, secrets=claim["secrets"])
    assert f'"{volume.name}"' in names(cluster) and f"kept-{volume.name}" in names(cluster)


def test_a_wrong_request_creates_nothing(cluster, call, claim, volume):
    cases = [
        ("INVALID_ARGUMENT", {"name": ""}),
        ("INVALID_ARGUMENT", {"volume_capabilities": []}),
        ("INVALID_ARGUMENT", {"volume_capabilities": [{"block": {}}]}),
        ("INVALID_ARGUMENT", {"volume_content_source": {}}),
        ("INVALID_ARGUMENT", {"parameters": entries({"name": volume.name})}),
        ("INVALID_ARGUMENT", {"parameters": entries({"kind": "disk"})}),
        ("INVALID_ARGUMENT", {"secrets": []}),
        ("OUT_OF_RANGE", {"capacity_range": {"required_bytes": -1}}),
        ("OUT_OF_RANGE", {"capacity_range": {"required_bytes": 2, "limit_bytes": 1}}),
        ("NOT_FOUND", {"parameters": entries({"environment": "absent"})}),
        ("UNAUTHENTICATED", {"secrets": entries({"token": "wrong"})}),
        ("PERMISSION_DENIED", {"secrets": entries({"token": volume.token(write=True)})}),
    ]
    for code, changes in cases:
        with fails(code):
            call("CreateVolume", **{**claim, **changes})
    assert claim["name"] not in names(cluster)
