"""A built image, and how a process starts in it."""

import contextlib
import json
import os
import sys
import sysconfig
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from .._runtime import mount_points, shadow
from ..exception import InvalidError


@dataclass(frozen=True, repr=False)
class Environment:
    """The default is the caller's own. `files` maps paths in the worker to local files, and `directories` contain them."""

    identity: str = ""
    venv: str | None = None
    variables: Mapping[str, str] = field(default_factory=dict)
    workdir: str | None = None
    files: Mapping[str, str] = field(default_factory=dict)
    directories: tuple[str, ...] = ()

    @property
    def python(self) -> str:
        return sys.executable if self.venv is None else f"{self.venv}/bin/python"

    def activated(self, overrides: Mapping[str, str]) -> dict[str, str]:
        """The variables to add to the caller's."""
        variables = {**self.variables, **overrides}
        if self.venv is not None:
            variables.update(VIRTUAL_ENV=self.venv, PATH=f"{self.venv}/bin:{variables.get('PATH', os.environ.get('PATH', os.defpath))}")
        return variables

    def search_path(self, variables: Mapping[str, str]) -> list[str]:
        """The caller's `sys.path`, with the image's packages before the caller's. The SDK and its dependencies come from the latter."""
        added = [os.path.join(self.workdir or "", path) for path in variables.get("PYTHONPATH", "").split(":") if path]
        added += [self.workdir] if self.workdir else []
        if self.venv is not None:
            added.append(sysconfig.get_path("purelib", "posix_prefix", {"base": self.venv}))
        paths = [path for path in sys.path if isinstance(path, str)]
        first = next((index for index, path in enumerate(paths) if path.endswith(("site-packages", "dist-packages"))), len(paths))
        return [*paths[:first], *added, *paths[first:]]

    def private_directories(self, mount_paths: Sequence[str]) -> list[str]:
        """The directories of which each process gets its own copy."""
        for mount in mount_paths:
            if self.venv is not None and Path(self.venv).is_relative_to(mount):
                raise InvalidError(f"cannot mount on {mount}: it would hide the image's packages; set XDG_CACHE_HOME to another directory")
            if hidden := next((path for path in self.files if f"{path}/".startswith(f"{mount}/")), None):
                raise InvalidError(f"cannot mount on {mount}: it would hide the image's file {hidden}; choose another path")
        wanted = {*self.directories, *([self.workdir] if self.workdir else [])}
        return sorted(path for path in wanted if not any(Path(path).is_relative_to(mount) for mount in mount_paths))

    @contextlib.contextmanager
    def launching(
        self, points: mount_points.MountPoints, mount_paths: Sequence[str] = (), *, needs_namespace: bool = False
    ) -> Iterator[tuple[list[str], list[int]]]:
        """Start the process in this block. Yields the prefix of its command, and the descriptors that it must inherit."""
        directories = self.private_directories(mount_paths)
        paths = [*mount_paths, *directories]
        held = points.create(paths)
        prefix = mount_points.command_prefix(paths, needs_namespace=needs_namespace or bool(directories))
        if not directories:
            yield prefix, held
            return
        with tempfile.TemporaryFile("w+") as manifest:
            json.dump([directories, self.files], manifest)
            manifest.seek(0)
            yield [*prefix, sys.executable, "-I", "-S", shadow.__file__, f"--image={manifest.fileno()}", "--"], [*held, manifest.fileno()]
