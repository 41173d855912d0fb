"""Inspects a built atoll program, and copies it with the libraries that it needs."""

import re
import shutil
import subprocess
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
_GLIBC = re.compile(r"lib(c|m|dl|rt|util|pthread|resolv)\.so\.\d+|ld-linux.*")


class PackagingError(Exception):
    """The message says why, and what to do."""


def run(*command: str | Path, cwd: Path | None = None) -> str:
    try:
        result = subprocess.run(command, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900)
    except FileNotFoundError:
        raise PackagingError(f"{command[0]} is not installed; see docs/guides/install.md") from None
    if result.returncode != 0:
        reason = (result.stderr.strip().splitlines() or [f"exit code {result.returncode}"])[-1]
        raise PackagingError(f"{Path(command[0]).name} failed: {reason}")
    return result.stdout


def version(program: Path) -> str:
    """The release number, without the commit."""
    if not program.is_file():
        raise PackagingError(f"{program} does not exist; build it with `make release`")
    match = re.fullmatch(r"(\d+\.\d+\.\d+)( \(\S+\))?\n", run(program, "--version"))
    if match is None:
        raise PackagingError(f"{program} is not the atoll program; build it with `make release`")
    return match[1]


def libraries(program: Path) -> dict[str, Path]:
    """The shared libraries that the program loads, by soname, except those of glibc."""
    listing = run("ldd", program)
    if missing := re.findall(r"(\S+) => not found", listing):
        raise PackagingError(f"{program} needs {missing[0]}, which is missing; package it on the machine that built it")
    return {name: Path(path) for name, path in re.findall(r"(\S+) => (/.+) \(0x", listing) if not is_from_glibc(name)}


def is_from_glibc(name: str) -> bool:
    return _GLIBC.fullmatch(Path(name).name) is not None


def is_from_toolchain(library: Path) -> bool:
    return library.parent.parts[-2:] == ("swift", "linux")


def copy(program: Path, prefix: Path, bundled: dict[str, Path]) -> None:
    """Writes bin/atoll, stripped, and the bundled libraries in lib/atoll, where the program finds them under any prefix."""
    target = prefix / "bin/atoll"
    target.parent.mkdir(parents=True, exist_ok=True)
    run("strip", "--remove-section=.comment", "-o", target, program)
    run("patchelf", "--remove-rpath", target)
    target.chmod(0o755)
    if bundled:
        # Unlike RUNPATH, RPATH also applies to the dependencies of libraries.
        run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib/atoll", target)
        (prefix / "lib/atoll").mkdir(parents=True)
    for name, library in bundled.items():
        shutil.copyfile(library, prefix / "lib/atoll" / name)
