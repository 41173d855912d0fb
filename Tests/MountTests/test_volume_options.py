"""The options of a volume's mount through `atoll run`, fstab and the CSI driver, and the advice that each user gets."""

import contextlib
import errno
import fcntl
import os

import pytest

from clusters import wait_for
from csi_client import SINGLE_NODE_SINGLE_WRITER
from kubelets import Kubelet, fails
from mounts import LOCAL_NODE, assert_read_only, assert_refused
from recoveries import write_synced
from test_fstab import Machine

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="the CSI mounter and mount namespaces need root")


def lock(path):
    with open(path, "a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)


@pytest.mark.long
def test_run_takes_options_for_all_mounts_and_for_one(cluster, create, tmp_path):
    shared, owned = create("volume"), create("volume")
    mounts = ["--mount", f"volume/{shared.name}:{tmp_path}/a:reload-every=1", "--mount", f"volume/{owned.name}:{tmp_path}/b:exclusive"]
    script = f"""
        cd {tmp_path}
        if flock a/lock true || flock b/lock true; then exit 3; fi
        if "$0" volume put {owned.name} "$1" /new; then exit 4; fi
        "$0" volume put {shared.name} "$1" /new
        until test -e a/new; do sleep 0.05; done
    """
    result = cluster.cli("run", *mounts, "--refuse-locks", "--commit-every", 1, "--", "sh", "-ec", script, cluster.program, __file__)
    assert "mounted exclusively" in result.stderr


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (("volume/x:/data:ro", "--reload-every", 1), "--reload-every applies to writable volumes"),
        (("nfs/x:/data", "--refuse-locks"), "--refuse-locks applies to volumes"),
        (("nfs/x:/data:exclusive",), "exclusive is for volumes"),
        (("volume/x:/data:ro,reload-every=1",), "use follow"),
        (("volume/x:/data:reload-every",), "reload-every takes 0 to 3600 whole seconds"),
        (("volume/x:/data:take-over",), "take-over requires exclusive"),
        (("volume/x:/data:local-locks", "--refuse-locks"), "conflict"),
    ],
)
def test_run_refuses_an_option_that_cannot_apply(cluster, arguments, reason):
    assert_refused(cluster.cli("run", "--mount", *arguments, "--", "true", check=False), reason)


@needs_root
@pytest.mark.long
def test_fstab_takes_the_options_and_is_advised_in_its_syntax(cluster, volume, tmp_path):
    with contextlib.closing(Machine(cluster, tmp_path)) as machine:
        assert "current, use follow" in machine.sh(machine.mount(volume, "ro", "reload-every=1"), status=1)
        machine.sh(machine.mount(volume, "reload-every=1", "refuse-locks"))
        volume.put({"new": b""})
        machine.sh("until test -e point/new; do sleep 0.05; done; if flock point/new true; then exit 3; fi; umount point")
        machine.sh(machine.mount(volume, "exclusive"))
        assert "mount with -o exclusive,take-over" in machine.sh(machine.mount(volume, point="other"), status=32)
        machine.sh("umount point")


@needs_root
@pytest.mark.long
def test_pods_set_the_options_and_are_advised_of_attributes(cluster, nodes, volume):
    with Kubelet(cluster, nodes[LOCAL_NODE].address) as kubelet:
        writer = kubelet.publish(volume.name, reloadEvery=1, refuseLocks="true")
        reader = kubelet.publish(volume.name, reloadEvery=1, readonly=True)
        volume.put({"new": b""})
        wait_for(lambda: (writer.path / "new").exists() and (reader.path / "new").exists())
        with pytest.raises(OSError) as refusal:
            lock(writer.path / "new")
        assert refusal.value.errno == errno.EOPNOTSUPP
        kubelet.unpublish_all()

        first = kubelet.publish(volume.name, exclusive="true")
        lock(first.path / "new")
        wait_for(lambda: 'or the volume attribute refuseLocks: "true" to make them fail' in kubelet.logs())
        for options in ({}, {"exclusive": "true"}, {"access": SINGLE_NODE_SINGLE_WRITER, "takeOver": "false"}):
            with fails(None, "mounted exclusively", 'the volume attributes exclusive: "true" and takeOver: "true"'):
                kubelet.publish(volume.name, **options)
        second = kubelet.publish(volume.name, exclusive="true", takeOver="true")
        write_synced(second.path / "second", b"")
        assert_read_only(first.path)

        for options, reason in [
            ({"takeOver": "true"}, "takeOver requires exclusive"),
            ({"reloadEvery": "soon"}, "reloadEvery"),
            ({"reloadEvery": 1, "readOnly": "true"}, "use follow"),
            ({"refuseLocks": "true", "kind": "nfs"}, "refuseLocks is for volumes"),
        ]:
            with fails("INVALID_ARGUMENT", reason):
                kubelet.publish(volume.name, **options)
