"""Runs the tests' programs, and makes packages for their images."""

import contextlib
import subprocess
import sys
import textwrap
import uuid
import zipfile

from clusters import wait_for
from test_workers import processes

# A test runner in the background passes on an ignored SIGINT.
PREAMBLE = """
import os, signal, sys, time
from pathlib import Path
import atoll as modal
signal.signal(signal.SIGINT, signal.default_int_handler)
app, here = modal.App("program"), Path(__file__).parent
"""


def write(path, source):
    path.write_text(PREAMBLE + textwrap.dedent(source))
    return path


@contextlib.contextmanager
def started(cluster, folder, *arguments):
    """Yields a Python process whose `log` file has its output. Afterwards none of its descendants may be left."""
    marker = uuid.uuid4().hex
    command, variables = [sys.executable, *map(str, arguments)], {**cluster.variables, "TEST_MARKER": marker}
    with (folder / marker).open("w") as log, subprocess.Popen(command, env=variables, cwd=folder, stdout=log, stderr=log) as process:
        process.log, process.marker = folder / marker, marker
        try:
            yield process
        finally:
            process.kill()
            print(process.log.read_text())
    wait_for(lambda: not processes(marker))


def wheel(folder, name, version):
    """A package with the attribute `version`, and a script of its name that prints it."""
    path, info = folder / f"{name}-{version}-py3-none-any.whl", f"{name}-{version}.dist-info"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(f"{name}.py", f"version = {version!r}\ndef main():\n    print(version)\n")
        archive.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        archive.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        archive.writestr(f"{info}/entry_points.txt", f"[console_scripts]\n{name} = {name}:main\n")
        archive.writestr(f"{info}/RECORD", "")
    return path


def content(handle, path):
    return b"".join(handle.read_file(path)).decode()
