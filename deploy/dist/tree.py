"""The files of an installation, relative to its prefix. Every kind of package is made from this tree."""

import functools
import gzip
import os
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import baseline
import manual
import notices
import program

UNIT = "lib/systemd/system/atoll.service"
SYSCTL = "lib/sysctl.d/30-atoll.conf"
LICENSE = "share/doc/atoll/LICENSE"
NOTICES = "share/doc/atoll/THIRD-PARTY-NOTICES"
COMPLETIONS = {
    "bash": "share/bash-completion/completions/atoll",
    "zsh": "share/zsh/site-functions/_atoll",
    "fish": "share/fish/vendor_completions.d/atoll.fish",
}
_MANUAL = "share/man/man1/atoll.1.gz"
_SAMPLE = "share/atoll/node.yaml"
_LIBRARIES = "lib/atoll/*.so*"
_FILES = ["bin/atoll", UNIT, SYSCTL, LICENSE, NOTICES, _MANUAL, _SAMPLE, *COMPLETIONS.values()]
_OWN_DIRECTORIES = ["lib/atoll", "share/atoll", "share/doc/atoll"]


@dataclass(frozen=True)
class Build:
    program: Path
    version: str
    checkouts: Path

    @functools.cached_property
    def help_files(self) -> dict[str, str | bytes]:
        """The completions and the man page, by path."""
        scripts = {path: self._completions(shell) for shell, path in COMPLETIONS.items()}
        return {**scripts, _MANUAL: gzip.compress(manual.render(self.program, self.version).encode(), mtime=0)}

    def _completions(self, shell: str) -> str:
        """The script is sourced, so it needs no interpreter line."""
        return program.run(self.program, "--generate-completion-script", shell).removeprefix("#!/bin/bash\n")


def write(path: Path, content: str | bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


def files(directory: Path) -> list[Path]:
    return sorted(path for path in directory.rglob("*") if path.is_file())


def stage(build: Build, directory: Path, *, prefix: str, bundles: Callable[[str], bool]) -> None:
    """The tree carries the libraries whose sonames `bundles` accepts, and the Swift runtime if it is not linked statically."""
    bundled = {name: path for name, path in program.libraries(build.program).items() if bundles(name) or program.is_from_toolchain(path)}
    write(directory / NOTICES, notices.render(build.checkouts, bundled))
    program.copy(build.program, directory, bundled)
    for library in filter(baseline.must_relink, bundled.values()):
        baseline.relink(library, directory / "lib/atoll" / library.name)
    for path, content in build.help_files.items():
        write(directory / path, content)
    write(directory / LICENSE, (program.REPOSITORY / "LICENSE").read_bytes())
    write(directory / SYSCTL, (program.REPOSITORY / "deploy/sysctl.conf").read_bytes())
    write(directory / _SAMPLE, (program.REPOSITORY / "deploy/node.yaml").read_bytes())
    unit = (program.REPOSITORY / "deploy/atoll.service").read_text(encoding="utf-8")
    write(directory / UNIT, unit.replace("/usr/local/", prefix.rstrip("/") + "/"))


def publish(staged: Path, destination: Path, *, obsolete: list[str]) -> None:
    """Copies all files before it renames any into place: a failed copy changes no file, and running nodes keep their program.

    Afterwards, deletes the other files that match an `obsolete` pattern.
    """
    targets = {file: destination / file.relative_to(staged) for file in files(staged)}
    pending = {target: target.with_name(f".{target.name}.{os.getpid()}") for target in targets.values()}
    try:
        for file, target in targets.items():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, pending[target])
        for target, temporary in pending.items():
            temporary.replace(target)
    finally:
        for temporary in filter(os.path.exists, pending.values()):
            temporary.unlink()
    for stale in {file for pattern in obsolete for file in destination.glob(pattern)} - set(targets.values()):
        stale.unlink()


def install(staged: Path, destination: Path) -> None:
    publish(staged, destination, obsolete=[_LIBRARIES])


def uninstall(destination: Path) -> None:
    for file in [*(destination / name for name in _FILES), *destination.glob(_LIBRARIES)]:
        file.unlink(missing_ok=True)
    for directory in (destination / name for name in _OWN_DIRECTORIES):
        if directory.is_dir() and not any(directory.iterdir()):
            directory.rmdir()
