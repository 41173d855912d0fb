"""Builds a wheel of the Python SDK that also installs the program."""

import base64
import hashlib
import platform
import re
import stat
import sys
import time
import zipfile
from pathlib import Path

import baseline
import tree
from program import REPOSITORY, PackagingError, run


def _sdk_files(version: str, scratch: Path) -> dict[str, bytes]:
    run(sys.executable, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", scratch, REPOSITORY / "Sources/PythonSDK")
    pure = scratch / f"atoll-{version}-py3-none-any.whl"
    if not pure.exists():
        raise PackagingError(f"the program has version {version} and the SDK has another; build both from one commit")
    with zipfile.ZipFile(pure) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def _record(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(content)}\n"


def build(version: str, portable: Path, scratch: Path, output: Path, *, level: int) -> None:
    """pip installs `scripts` in PREFIX/bin and `data` in PREFIX, so the program finds PREFIX/lib/atoll without a launcher."""
    major, minor = baseline.oldest_glibc(portable)
    tag = f"py3-none-manylinux_{major}_{minor}_{platform.machine()}"
    info, data = f"atoll-{version}.dist-info", f"atoll-{version}.data"
    script = f"{data}/scripts/atoll"
    files = {script: (portable / "bin/atoll").read_bytes()}
    for file in tree.files(portable):
        if (name := str(file.relative_to(portable))) not in ("bin/atoll", tree.UNIT, tree.SYSCTL):
            files[f"{data}/data/{name}"] = file.read_bytes()
    files |= _sdk_files(version, scratch)
    description = files[f"{info}/WHEEL"].decode().replace("Root-Is-Purelib: true", "Root-Is-Purelib: false")
    files[f"{info}/WHEEL"] = re.sub(r"Tag: .*", f"Tag: {tag}", description).encode()
    del files[f"{info}/RECORD"]
    files[f"{info}/RECORD"] = ("".join(_record(name, content) for name, content in files.items()) + f"{info}/RECORD,,\n").encode()
    with zipfile.ZipFile(output / f"atoll-{version}-{tag}.whl", "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime()[:6])
            entry.external_attr = (stat.S_IFREG | (0o755 if name == script else 0o644)) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED, level)
