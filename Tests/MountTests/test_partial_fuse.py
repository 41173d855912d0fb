"""Kernels with an incomplete FUSE, such as gVisor."""

import subprocess
from pathlib import Path

import pytest

from mounts import assert_refused, is_mounted, run


@pytest.mark.parametrize(("kind", "defect", "reason"), [("nfs", "NO_LOCKS", "locks"), ("volume", "NO_INVALIDATIONS", "stale")])
def test_a_kernel_that_cannot_give_the_guarantees_is_refused(cluster, create, tmp_path, kind, defect, reason):
    filesystem, library, point = create(kind), tmp_path / "library.so", tmp_path / "point"
    run("cc", "-shared", "-fPIC", f"-D{defect}", "-o", library, Path(__file__).with_name("partial_fuse.c"))
    point.mkdir()
    filesystem.points.append(point)
    command = [cluster.program, "mount", f"{kind}/{filesystem.name}", point]
    result = subprocess.run(command, env={**cluster.variables, "LD_PRELOAD": str(library)}, capture_output=True, text=True, timeout=120)
    assert_refused(result, "gVisor", reason, "outside the sandbox")
    assert result.stderr.count("\n") == 1 and not is_mounted(point)
    (filesystem.mount(point=point) / "file").write_text("nothing of the refused mount is in the way")
