"""The oldest system on which the tarball and the wheel must run: a minimal Ubuntu 22.04, which matches manylinux_2_35."""

import platform
import re
import sys
from pathlib import Path

from program import PackagingError, is_from_glibc, run

Version = tuple[int, ...]

#: Besides glibc. apt needs them, so even a minimal system has them.
LIBRARIES = {"libstdc++.so.6", "libgcc_s.so.1"}
#: The newest symbol versions of glibc 2.35 and GCC 12.
_VERSIONS: dict[str, Version] = {"GLIBC": (2, 35), "GLIBCXX": (3, 4, 30), "CXXABI": (1, 3, 13), "GCC": (12, 0, 0)}
_DEBIAN_12_GLIBC = (2, 36)


def _parse(version: str) -> Version:
    return tuple(map(int, version.split(".")))


def _format(version: Version) -> str:
    return ".".join(map(str, version))


def _is_reachable() -> bool:
    """A build on a system newer than Debian 12 cannot meet the baseline."""
    return _parse(platform.libc_ver()[1]) <= _DEBIAN_12_GLIBC


def _binaries(prefix: Path) -> list[Path]:
    return [prefix / "bin/atoll", *sorted(prefix.glob("lib/atoll/*"))]


def _required(family: str, file: Path) -> Version:
    references = run("objdump", "--private-headers", file).replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    return max(map(_parse, re.findall(rf"\b{family}_(\d[\d.]*)", references)), default=())


def oldest_glibc(prefix: Path) -> Version:
    """Never older than the baseline: a wheel's glibc tag also stands for a version of the C++ library."""
    return max(_VERSIONS["GLIBC"], *(_required("GLIBC", file) for file in _binaries(prefix)))


def must_relink(library: Path) -> bool:
    """Debian 12's Expat needs glibc 2.36 for one function."""
    return library.name == "libexpat.so.1" and _is_reachable() and _required("GLIBC", library) == _DEBIAN_12_GLIBC


def relink(library: Path, target: Path) -> None:
    """Links the system's static Expat and our own arc4random_buf into a shared library."""
    objects = ["-Wl,--whole-archive", str(library.with_name("libexpat.a")), "-Wl,--no-whole-archive"]
    options = f"-Wl,-soname,{library.name},-Bsymbolic,-z,defs,-z,text,-z,relro,-z,now,--strip-all"
    run("clang", "-shared", "-fPIC", "-O2", options, "-o", target, Path(__file__).with_name("arc4random.c"), *objects)
    target.chmod(0o644)


def violations(prefix: Path) -> list[str]:
    """The libraries and symbol versions that a tree needs, and that neither it nor the baseline has."""
    present = LIBRARIES | {file.name for file in _binaries(prefix)}
    found = []
    for file in _binaries(prefix):
        needs = [name for name in run("patchelf", "--print-needed", file).split() if name not in present and not is_from_glibc(name)]
        needs += [f"{family}_{_format(version)}" for family, limit in _VERSIONS.items() if (version := _required(family, file)) > limit]
        found += [f"{file.name} needs {need}" for need in needs]
    return found


def check(prefix: Path) -> None:
    if not (found := violations(prefix)):
        return
    if _is_reachable():
        raise PackagingError(f"the tarball and the wheel would not run on Ubuntu 22.04: {', '.join(found)}; remove that dependency")
    glibc = _format(oldest_glibc(prefix))
    print(f"warning: these packages need glibc {glibc} or later; for older systems, build them on Debian 12", file=sys.stderr)
