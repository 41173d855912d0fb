"""Installs an image's packages in a virtual environment."""

import contextlib
import ctypes
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from .. import _output, _unsupported, secret
from .._lifeline import Lifeline
from .._runtime.mount_points import MountPoints
from ..exception import ImageBuildError
from . import files, guard
from .environment import Environment
from .recipe import Install, digest

_COMMAND_TIMEOUT_S = 3600
_KILL_TIMEOUT_S = 10
_SHOWN_LINES = 20
_READ_BYTES = 1 << 20
_MFD_CLOEXEC = 1
# These would let the installer see the caller's packages, or install elsewhere.
_DROPPED_VARIABLES = ("PYTHONPATH", "PIP_TARGET", "PIP_PREFIX", "PIP_ROOT", "PIP_PYTHON")


class Installation:
    """An install step with its files read, and the environment that the earlier steps have made."""

    def __init__(self, step: Install, environment: Environment) -> None:
        self.step = step
        self.environment = environment
        self.lines = [*step.packages, *(line for file in step.requirement_files for line in Path(file).read_text().splitlines())]
        if step.pyproject is not None:
            self.lines += _dependencies(step.pyproject, step.extras)
        own = {**environment.variables, **step.variables}
        expanded = [re.sub(r"\$\{(\w+)\}", lambda name: (os.environ | own).get(name[1], name[0]), line) for line in self.lines]
        expanded += [f"--find-links {place}" for place in own.get("PIP_FIND_LINKS", "").split()]
        named = [path for text in (*expanded, *step.options) for path in _named_paths(text)]
        wheels = [file for folder in _link_folders(step, expanded) for file in _archives(folder)]
        local = {**environment.files, **{path: os.path.realpath(path) for path in (*named, *wheels) if os.path.isfile(path)}}
        contents = sorted((path, files.content_digest(source)) for path, source in local.items())
        # A relative path means something else in another directory.
        paths = [os.path.abspath(text) for text in (*named, *step.sources.values()) if os.path.exists(text)]
        self.key = digest(
            self.lines, step.sources, step.options, step.variables, environment.variables, environment.workdir, contents, paths
        )


class Installer:
    """`checkpoint` raises to end the build."""

    def __init__(self, points: MountPoints, checkpoint: Callable[[], None]) -> None:
        self._points = points
        self._checkpoint = checkpoint

    def build(self, installations: Sequence[Installation], venv: Path) -> None:
        _output.status(f"installing an image's packages in {venv}")
        bare = Environment(venv=str(venv))
        # Installing pip takes longer than many images do.
        shares_pip = _has_recent_pip()
        self._run([sys.executable, "-I", "-m", "venv", *["--without-pip"] * shares_pip, str(venv)], bare, {}, [])
        pip = [sys.executable, "-m", "pip", "--python", bare.python] if shares_pip else [bare.python, "-m", "pip"]
        pip += ["install", "--disable-pip-version-check", "--no-input", "--no-user"]
        for each in installations:
            step, command = each.step, [*pip, "-r", "/dev/stdin"]
            if step.uv is not None:
                self._run(command, bare, {}, [step.uv])
                command = [f"{venv}/bin/uv", "pip", "install", "--python", bare.python, "-r", "-"]
            environment = replace(each.environment, venv=str(venv), variables={**each.environment.variables, **step.variables})
            places = dict(step.sources)
            # pip would first try it relative to its input, which is in /dev.
            if "://" not in places.get("--find-links", "://"):
                places["--find-links"] = os.path.join(environment.workdir or os.getcwd(), os.path.expanduser(places["--find-links"]))
            sources = [f"{option} {value if step.uv else shlex.quote(value)}" for option, value in places.items()]
            secrets = secret._variables(step.secrets, each.environment.variables, _output.notice)
            secrets = {name: value for name, value in secrets.items() if name not in step.variables}
            self._run([*command, *step.options], environment, secrets, [*sources, *each.lines])

    def _run(self, command: list[str], environment: Environment, secrets: Mapping[str, str], lines: Sequence[str]) -> None:
        """`lines` are the command's input. They may contain passwords, so they are neither arguments nor on a disk."""
        variables = {name: value for name, value in (os.environ | environment.activated(secrets)).items() if name not in _DROPPED_VARIABLES}
        with (
            open(_memory_file(), "w+b") as source,
            open(_memory_file(), "w+b") as log,
            # Inside the environment, so that it is removed with the rest of a killed build.
            tempfile.TemporaryDirectory(dir=environment.venv, ignore_cleanup_errors=True) as scratch,
            environment.launching(self._points) as (prefix, held),
        ):
            source.write("\n".join(lines).encode())
            source.seek(0)
            lifeline = Lifeline()
            guarded = [sys.executable, "-I", "-S", guard.__file__, str(lifeline.reader), environment.workdir or ".", *command]
            with lifeline.handing_over():
                process = subprocess.Popen(
                    prefix + guarded,
                    stdin=source,
                    stdout=log,
                    stderr=log,
                    env={**variables, "TMPDIR": scratch},
                    pass_fds=[lifeline.reader, *held],
                    start_new_session=True,
                )
            if self._wait(process, lifeline) != 0:
                log.seek(max(0, log.seek(0, os.SEEK_END) - _READ_BYTES))
                expanded = [variables.get(name, "") for name in re.findall(r"\$\{(\w+)\}", "\n".join(lines))]
                output = _redacted(log.read().decode(errors="replace"), [*secrets.values(), *expanded])
                raise ImageBuildError("cannot install the image's packages:\n" + "\n".join(output.splitlines()[-_SHOWN_LINES:]))

    def _wait(self, process: "subprocess.Popen[bytes]", lifeline: Lifeline) -> int:
        deadline = time.monotonic() + _COMMAND_TIMEOUT_S
        try:
            while time.monotonic() < deadline:
                self._checkpoint()
                with contextlib.suppress(subprocess.TimeoutExpired):
                    return process.wait(0.1)
            raise ImageBuildError(f"cannot install the image's packages within {_COMMAND_TIMEOUT_S} s; check the package index")
        finally:
            lifeline.cut()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(_KILL_TIMEOUT_S)


def _named_paths(line: str) -> list[str]:
    """The local paths that a requirement may name: as `PATH[extra]`, `name @ file://PATH` or `-e PATH`, and before a marker or comment."""
    requirement = re.split(r";|\s#|\s--hash", line)[0].strip()
    place = re.sub(r"^(-e|--editable)[\s=]+|^[\w.\[\], -]+@\s*(?=file:|[./])", "", requirement)
    return list(dict.fromkeys([line, _path_of(re.sub(r"\[[^\]]*\]$", "", place))]))


def _path_of(place: str) -> str:
    return urllib.parse.unquote(urllib.parse.urlsplit(place).path) if place.startswith("file:") else os.path.expanduser(place)


def _link_folders(step: Install, lines: Sequence[str]) -> list[str]:
    """The values of `find_links`, and of that option in a requirements file or in `extra_options`."""
    found = [match for text in (*lines, " ".join(step.options)) for match in re.findall(r"(?:^|\s)(?:-f|--find-links)[\s=]+(\S+)", text)]
    return [_path_of(place) for place in (step.sources.get("--find-links", ""), *found) if place]


def _archives(folder: str) -> list[str]:
    names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    return [os.path.join(folder, name) for name in names if name.endswith((".whl", ".tar.gz", ".zip"))]


def _memory_file() -> int:
    """Interpreters that were built for an old glibc, such as conda's, lack `os.memfd_create`."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"atoll-build", _MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


def _has_recent_pip() -> bool:
    """Whether the caller's pip has `--python`."""
    from importlib import metadata  # Slow to import.

    try:
        return int(metadata.version("pip").partition(".")[0]) >= 23
    except metadata.PackageNotFoundError:
        return False


def _dependencies(path: str, extras: Sequence[str]) -> list[str]:
    toml = _unsupported.optional("tomllib" if sys.version_info >= (3, 11) else "tomli", "read pyproject.toml", "tomli")
    try:
        project = toml.loads(Path(path).read_text())["project"]
        return [*project["dependencies"], *(line for extra in extras for line in project["optional-dependencies"][extra])]
    except (KeyError, ValueError) as error:
        raise ImageBuildError(f"cannot read the dependencies in {path}: {'no key ' * isinstance(error, KeyError)}{error}") from None


def _redacted(text: str, values: Sequence[str]) -> str:
    for value in sorted(filter(None, values), key=len, reverse=True):
        text = text.replace(value, "****")
    return re.sub(r"://[^/\s]+@", "://****@", text)
