"""A read that no retry can satisfy fails, although the mount blocks while its file system is merely unreachable."""

import random
import time
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from clusters import running_cluster, wait_for
from descriptors import identify, outcome
from http_api import apis
from mounts import HOME, HOME_NODE, LOCAL, LOCAL_NODE, MIB, Filesystem, is_mounted

READ_TIMEOUT_S = 30


def read_or_abort(path, mount_process):
    """Returns the content, or the name of the errno. If the read blocks, this kills the mount, which ends the read, and fails."""
    with ThreadPoolExecutor(1) as pool:
        read = pool.submit(outcome, path.read_bytes)
        if wait([read], READ_TIMEOUT_S).not_done:
            mount_process.kill()
            pytest.fail(f"the read still blocked after {READ_TIMEOUT_S} s")
        return read.result()


def assert_unmounts_at_once(cluster, point):
    began = time.monotonic()
    cluster.cli("unmount", point)
    assert time.monotonic() - began < 20 and not is_mounted(point)


@pytest.mark.long
@pytest.mark.parametrize("role", ["replicated", pytest.param("on_demand", marks=pytest.mark.long)])
def test_a_read_in_an_excluded_region_fails(cluster, create, role):
    """`role` is that of the mount's region before its exclusion."""
    volume = create("volume", *(["--replicate-to", HOME, "--on-demand", LOCAL] if role == "on_demand" else []))
    volume.put({"file": random.randbytes(100_000)})
    wait_for(lambda: volume.nodes[LOCAL_NODE].version(volume.url) == volume.api.version(volume.url))
    point, process = volume.mount_in_foreground()
    cluster.cli("volume", "regions", volume.name, "--replicate-to", HOME, "--on-demand", "none", "--wait")
    wait_for(lambda: cluster.cli("volume", "ls", volume.name, "--region", LOCAL, check=False).returncode)
    assert identify(read_or_abort(point / "file", process)) in ("EIO", "EPERM", "EACCES")
    assert_unmounts_at_once(cluster, point)


@pytest.mark.usefixtures("cluster")
@pytest.mark.parametrize("kind", ["volume", pytest.param("nfs", marks=pytest.mark.long)])
def test_a_read_of_a_corrupt_only_copy_fails_with_eio(tmp_path, kind):
    files = {"corrupt": random.randbytes(MIB), "intact": random.randbytes(MIB)}
    with running_cluster(tmp_path / "cluster", regions=[HOME]) as cluster, apis(cluster) as nodes:
        filesystem = Filesystem(cluster, {HOME_NODE: nodes[1]}, kind, "data", tmp_path, [])
        for name, content in files.items():
            filesystem.api("PUT", f"{filesystem.url}/files/{name}", content=content)
        # Random bytes are stored uncompressed.
        marker = files["corrupt"][:32]
        [pack] = [path for path in cluster.directory.rglob("*.pack") if marker in path.read_bytes()]
        with open(pack, "r+b") as file:
            file.seek(file.read().index(marker))
            file.write(bytes(len(marker)))
        # This empties the node's cache.
        cluster.cli("fault", "restart", HOME_NODE)
        try:
            point, process = filesystem.mount_in_foreground(region=HOME)
            assert identify(read_or_abort(point / "corrupt", process), **files) == "EIO"
            assert identify(read_or_abort(point / "intact", process), **files) == "intact"
            assert_unmounts_at_once(cluster, point)
        finally:
            filesystem.close()
