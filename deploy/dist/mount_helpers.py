"""The symbolic links through which mount(8) and umount(8) call the program. Both search /sbin, and not PATH."""

import os
import sys
from pathlib import Path

NAMES = ["mount.fuse.atoll", "umount.fuse.atoll"]


def _links(destdir: str) -> list[Path]:
    """With a merged /usr, /sbin is a link, which a staged directory must not replace."""
    return [Path(destdir + os.path.realpath("/sbin"), name) for name in NAMES]


def _points_to(link: Path, program: Path) -> bool:
    return link.is_symlink() and link.readlink() == program


def install(prefix: str, destdir: str) -> None:
    """Root runs the helpers, so only a system-wide prefix gets them. Those of another installation stay."""
    program = Path(os.path.normpath(prefix), "bin/atoll")
    if program.parts[1] not in ("bin", "usr", "opt"):
        print(f"{prefix} is not under /usr or /opt, so /sbin gets no mount helpers; see docs/guides/install.md", file=sys.stderr)
        return
    for link in _links(destdir):
        try:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(program)
        except OSError as error:
            if not _points_to(link, program):
                advice = f"to mount from fstab with this installation, run as root: ln -sf {program} {link}"
                print(f"warning: cannot create {link}: {error.strerror}; {advice}", file=sys.stderr)


def uninstall(prefix: str, destdir: str) -> None:
    for link in _links(destdir):
        if _points_to(link, Path(os.path.normpath(prefix), "bin/atoll")):
            link.unlink()
