"""Builds the Debian package."""

import email.utils
import gzip
import hashlib
import shutil
from pathlib import Path
from string import Template

import mount_helpers
import tree
from program import run

_SOURCES = Path(__file__).with_name("debian")


def _dependencies(root: Path) -> str:
    tree.write(root.parent / "debian/control", "Source: atoll\n\nPackage: atoll\nArchitecture: any\n")
    output = run("dpkg-shlibdeps", "-O", "--ignore-missing-info", root / "usr/bin/atoll", *root.glob("usr/lib/atoll/*"), cwd=root.parent)
    return output.strip().removeprefix("shlibs:Depends=")


def _apply_debian_layout(root: Path, version: str, maintainer: str) -> None:
    usr = root / "usr"
    (root / "lib").mkdir()
    (usr / "lib/systemd").rename(root / "lib/systemd")
    (usr / tree.COMPLETIONS["zsh"]).parent.rename(usr / "share/zsh/vendor-completions")
    # Every supported system has a merged /usr, so this is /sbin.
    (usr / "sbin").mkdir()
    for name in mount_helpers.NAMES:
        (usr / "sbin" / name).symlink_to("../bin/atoll")
    (usr / tree.LICENSE).unlink()
    shutil.copyfile(_SOURCES / "copyright", usr / "share/doc/atoll/copyright")
    date = email.utils.formatdate(localtime=True)
    changelog = f"atoll ({version}) unstable; urgency=medium\n\n  * Release {version}.\n\n -- {maintainer}  {date}\n"
    tree.write(usr / "share/doc/atoll/changelog.gz", gzip.compress(changelog.encode(), mtime=0))
    tree.write(usr / "share/lintian/overrides/atoll", (_SOURCES / "lintian-overrides").read_bytes())


def build(source: tree.Build, scratch: Path, output: Path, *, maintainer: str, level: int) -> None:
    root = scratch / "root"
    # Debian 12 has only libfuse3.so.3 and Debian 13 only libfuse3.so.4, so the package carries its own.
    tree.stage(source, root / "usr", prefix="/usr", bundles=lambda name: name.startswith("libfuse3."))
    _apply_debian_layout(root, source.version, maintainer)
    files = [file for file in tree.files(root) if not file.is_symlink()]
    sums = "".join(f"{hashlib.md5(file.read_bytes(), usedforsecurity=False).hexdigest()}  {file.relative_to(root)}\n" for file in files)
    tree.write(root / "DEBIAN/md5sums", sums)
    architecture = run("dpkg", "--print-architecture").strip()
    control = Template((_SOURCES / "control").read_text(encoding="utf-8")).substitute(
        version=source.version,
        architecture=architecture,
        maintainer=maintainer,
        kibibytes=sum(file.stat().st_size // 1024 + 1 for file in files),
        libraries=_dependencies(root),
    )
    tree.write(root / "DEBIAN/control", control)
    for script in ("postinst", "prerm", "postrm"):
        shutil.copyfile(_SOURCES / script, root / "DEBIAN" / script)
        (root / "DEBIAN" / script).chmod(0o755)
    package = output / f"atoll_{source.version}_{architecture}.deb"
    run("dpkg-deb", "--root-owner-group", "-Zxz" if level else "-Znone", f"-z{level}", "--build", root, package)
