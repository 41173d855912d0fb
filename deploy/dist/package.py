#!/usr/bin/env python3
"""Installs or packages a built atoll program: `make install`, `make uninstall` and `make dist`."""

import argparse
import hashlib
import os
import platform
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import baseline
import deb
import mount_helpers
import platform_wheel
import program
import tree

_OUTPUTS = ["atoll_*.deb", "atoll-*-linux-*.tar.gz", "atoll-*-manylinux_*.whl"]


def _owned_by_root(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = "root"
    return member


def distribute(build: tree.Build, scratch: Path, output: Path, *, maintainer: str, level: int) -> None:
    """Replaces the packages in `output` once all new ones are built."""
    finished = scratch / "finished"
    finished.mkdir()
    portable = scratch / f"atoll-{build.version}-linux-{platform.machine()}"
    tree.stage(build, portable, prefix="/usr/local", bundles=lambda name: name not in baseline.LIBRARIES)
    baseline.check(portable)
    print("building the wheel", file=sys.stderr)
    platform_wheel.build(build.version, portable, scratch / "wheel", finished, level=level)
    print("building the tarball", file=sys.stderr)
    with tarfile.open(finished / f"{portable.name}.tar.gz", "w:gz", compresslevel=level) as archive:
        archive.add(portable, portable.name, filter=_owned_by_root)
    print("building the Debian package", file=sys.stderr)
    deb.build(build, scratch / "deb", finished, maintainer=maintainer, level=level)
    packages = tree.files(finished)
    tree.write(finished / "SHA256SUMS", "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in packages))
    tree.publish(finished, output, obsolete=_OUTPUTS)
    print(*(output / file.name for file in packages), sep="\n")


def _parser() -> argparse.ArgumentParser:
    source = argparse.ArgumentParser(add_help=False)
    source.add_argument("program", type=Path, help="the built atoll program")
    source.add_argument("--checkouts", type=Path, required=True, help="the build's checkouts directory, for the licence notices")
    place = argparse.ArgumentParser(add_help=False)
    place.add_argument("--prefix", default="/usr/local", help="absolute path under which the files are used (default: %(default)s)")
    place.add_argument("--destdir", default="", help="staging directory to prepend to the prefix")
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True)
    actions.add_parser("install", parents=[source, place], help="install the program, man page, completions, unit and mount helpers")
    actions.add_parser("uninstall", parents=[place], help="remove the installed files; configuration and data stay")
    dist = actions.add_parser("dist", parents=[source], help="build a tarball, a Debian package and a wheel")
    dist.add_argument("--output", type=Path, default=Path("dist"), help="directory for the packages (default: %(default)s)")
    dist.add_argument("--maintainer", default="Atoll maintainers <maintainers@atoll.invalid>", help="of the Debian package")
    dist.add_argument("--compression", type=int, choices=range(10), default=6, help="0 for none (default: %(default)s)")
    return parser


def _destination(arguments: argparse.Namespace) -> Path:
    if not os.path.isabs(arguments.prefix):
        raise program.PackagingError(f"the prefix {arguments.prefix!r} is relative; give an absolute path")
    return Path(arguments.destdir + arguments.prefix)


def _execute(arguments: argparse.Namespace) -> None:
    if arguments.action == "uninstall":
        tree.uninstall(_destination(arguments))
        mount_helpers.uninstall(arguments.prefix, arguments.destdir)
        return
    path = arguments.program.absolute()
    build = tree.Build(path, program.version(path), arguments.checkouts)
    with tempfile.TemporaryDirectory() as scratch:
        if arguments.action == "install":
            destination = _destination(arguments)
            tree.stage(build, Path(scratch), prefix=arguments.prefix, bundles=lambda _: False)
            tree.install(Path(scratch), destination)
            mount_helpers.install(arguments.prefix, arguments.destdir)
            print(f"installed {destination / 'bin/atoll'}")
        else:
            distribute(build, Path(scratch), arguments.output, maintainer=arguments.maintainer, level=arguments.compression)


def main() -> int:
    arguments = _parser().parse_args()
    os.umask(0o022)
    try:
        _execute(arguments)
    except (program.PackagingError, OSError, subprocess.TimeoutExpired) as error:
        advice = "; check its permissions, or use sudo" if isinstance(error, PermissionError) else ""
        print(f"cannot {'package' if arguments.action == 'dist' else arguments.action} atoll: {error}{advice}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
