"""Programs that skip holes must find what another program of the mount has written and not flushed."""

import subprocess
import sys

import pytest

from mounts import MIB, run

WRITER = """
import mmap, os, sys
file = os.open(sys.argv[1], os.O_RDWR)
if sys.argv[2] == "write":
    os.pwrite(file, b"data", 1 << 19)
else:
    pages = mmap.mmap(file, 0)
    pages[1 << 19 : (1 << 19) + 4] = b"data"
print("written", flush=True)
input()
"""


@pytest.mark.quick_cases(3)
@pytest.mark.parametrize("copy", ["tar -cS file | tar -x -C $0", "cp file $0"], ids=["tar", "cp"])
@pytest.mark.parametrize("method", ["write", "store"])
def test_a_sparse_copy_has_unflushed_bytes(filesystem, tmp_path, method, copy):
    point = filesystem.mount()
    run("truncate", "--size", MIB, point / "file")
    assert (point / "file").stat().st_blocks == 0
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", WRITER, point / "file", method], **pipes) as writer:
        assert writer.stdout.readline() == "written\n"
        run("sh", "-c", copy, tmp_path, cwd=point)
        writer.communicate("\n", timeout=60)
    assert (tmp_path / "file").read_bytes().strip(b"\0") == b"data"
