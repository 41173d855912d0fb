"""A ReadWriteOncePod claim whose pod moves to another machine, while the first machine keeps its mount."""

import errno
import os
import signal

import pytest

from clusters import wait_for
from csi_client import SINGLE_NODE_SINGLE_WRITER
from kubelets import Kubelet, fails
from mounts import LOCAL_NODE, files_in
from recoveries import conflicts, write_synced

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter needs root")


@pytest.mark.long
def test_the_new_pod_takes_over_and_a_repair_does_not_take_the_volume_back(cluster, nodes, volume):
    address = nodes[LOCAL_NODE].address
    with Kubelet(cluster, address) as lost, Kubelet(cluster, address) as other:
        old = lost.publish(volume.name, access=SINGLE_NODE_SINGLE_WRITER, commitEvery=0)
        write_synced(old.path / "data", b"old")
        with fails(None, "exclusively", "default/job"):
            other.publish(volume.name)
        new = other.publish(volume.name, access=SINGLE_NODE_SINGLE_WRITER)
        assert files_in(new.path) == {"data": b"old"}
        write_synced(new.path / "data", b"new")
        with pytest.raises(OSError) as refusal:
            write_synced(old.path / "more", b"old")
        assert refusal.value.errno == errno.EROFS

        [child] = lost.mounter.children()
        os.kill(child, signal.SIGKILL)
        wait_for(lambda: "mounted exclusively by" in lost.logs(), 120)
        write_synced(new.path / "later", b"new")
        assert files_in(new.path) == {"data": b"new", "later": b"new"}
        new.unpublish()
        assert volume.published() == {"data": b"new", "later": b"new"} and conflicts(volume) == []


def test_a_claim_of_a_sub_path_leaves_the_volume_to_others(cluster, nodes, volume):
    volume.put({"a/file": b"", "b/file": b""})
    with Kubelet(cluster, nodes[LOCAL_NODE].address) as kubelet:
        pods = [kubelet.publish(volume.name, access=SINGLE_NODE_SINGLE_WRITER, subPath=name) for name in "ab"]
        for pod in pods:
            write_synced(pod.path / "file", b"written")
        kubelet.unpublish_all()
    assert volume.published() == {"a/file": b"written", "b/file": b"written"}
