"""Builds the images of one run of an app."""

import functools
import importlib.util
import os
import posixpath
import sys
import threading
import warnings
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path

from .. import _output
from .._runtime.definition import Definition
from .._runtime.mount_points import MountPoints
from .._runtime.pickling import dumps_function
from ..exception import Error, ImageBuildError, ImageWarning, UnsupportedError
from . import files, fingerprint, recipe
from .cache import Cache
from .environment import Environment
from .packages import Installation, Installer

# Modal's working directory.
_HOME = "/root"


class Builder:
    """`call` runs a function with pickled arguments in a new worker, and waits for its final commit. `checkpoint` raises to cancel."""

    def __init__(self, points: MountPoints, call: Callable[[Definition, Environment, bytes], None], checkpoint: Callable[[], None]) -> None:
        self._call = call
        self._cache = Cache(checkpoint)
        self._installer = Installer(points, checkpoint)
        self._lock = threading.Lock()
        self._built: dict[recipe.Recipe | None, Environment] = {None: Environment()}
        self._warned: set[str] = set()

    def review(self, images: Iterable[recipe.Recipe | None]) -> None:
        """Raise for an unsupported step, and list the skipped ones in one warning."""
        steps = [step for image in images if image is not None for step in image._steps]
        for step in steps:
            if isinstance(step, recipe.Refused):
                raise UnsupportedError(step.message)
        skipped = dict.fromkeys(step.description for step in steps if isinstance(step, recipe.Skipped))
        if new := [description for description in skipped if description not in self._warned]:
            self._warned.update(new)
            message = f"skipping image steps that need a container: {'; '.join(new)}. Install what they provide on this machine"
            warnings.warn_explicit(message, ImageWarning, "atoll", 0)

    def environment(self, image: recipe.Recipe | None) -> Environment:
        if image is not None and image not in self._built:
            with self._lock:
                self.review([image])
                try:
                    self._built[image] = self._built.get(image) or self._build(image)
                except OSError as error:
                    raise error if isinstance(error, Error) else ImageBuildError(f"cannot build the image: {error}") from None
        return self._built[image]

    def close(self) -> None:
        self._cache.close()

    def _build(self, image: recipe.Recipe) -> Environment:
        state, force, force_packages = Environment(), False, False
        installations: list[Installation] = []
        layer: Path | None = None
        # The steps that do nothing here, but on which a build function depends in Modal.
        passed: list[recipe.Skipped | recipe.Modules] = []

        def with_packages() -> Environment:
            if not installations:
                return state
            key = recipe.digest(sys.version, os.path.realpath(sys.executable), [each.key for each in installations])
            venv = self._cache.get(key, functools.partial(self._installer.build, installations), force=force_packages)
            return replace(state, venv=str(venv))

        for step in image._steps:
            match step:
                case recipe.ForceBuild():
                    force = True
                case recipe.Variables(values):
                    state = replace(state, variables={**state.variables, **values})
                case recipe.Workdir(path):
                    state = replace(state, workdir=posixpath.normpath(posixpath.join(state.workdir or _HOME, path)))
                case recipe.LocalFiles(_, target, ignore):
                    state = _with_files(state, files.listed(step), [posixpath.dirname(target) if ignore is None else target])
                case recipe.Modules(names):
                    _check_modules(names)
                    passed.append(step)
                case recipe.Skipped():
                    passed.append(step)
                case recipe.Install():
                    installations.append(Installation(step, state))
                    force_packages = force
                case recipe.RunFunction():
                    key = recipe.digest(
                        layer, [each.key for each in installations], list(map(_step_key, passed)), _function_key(step, state)
                    )
                    layer = self._cache.get(key, functools.partial(self._run_function, step, with_packages), force=force, has_effects=True)
                    if saved := files.saved(layer):
                        state = _with_files(state, saved, state.private_directories(()))
        self._warn_of_covered(state.private_directories(()))
        return replace(with_packages(), identity=image._identity)

    def _warn_of_covered(self, directories: list[str]) -> None:
        """A worker sees the entries of such a directory, so its author may expect new files to last."""
        for path in directories:
            if path not in self._warned and os.path.isdir(path) and os.access(path, os.R_OK) and os.listdir(path):
                self._warned.add(path)
                message = f"the image covers {path}: new files there end with their worker. Write results to a volume"
                warnings.warn_explicit(message, ImageWarning, "atoll", 0)

    def _run_function(self, step: recipe.RunFunction, prepare: Callable[[], Environment], layer: Path) -> None:
        environment, name = prepare(), step.runner.name
        _output.status(f"running {name} to build an image")
        directories = environment.private_directories(step.runner._settings().mount_paths)
        args = (functools.partial(step.raw, *step.args, **step.kwargs), directories, str(layer))
        try:
            self._call(step.runner, environment, dumps_function((args, {}), f"function {name} or its arguments"))
        except Exception as error:
            raise ImageBuildError(f"cannot build the image: {name} failed: {error!r}") from error


def _with_files(state: Environment, added: dict[str, str], directories: list[str]) -> Environment:
    # A program that adds files to Modal's working directory opens them by relative paths.
    workdir = state.workdir or (_HOME if any(Path(path).is_relative_to(_HOME) for path in directories) else None)
    state = replace(state, files={**state.files, **added}, directories=(*state.directories, *directories), workdir=workdir)
    files.check_size(state.files)
    return state


def _check_modules(names: Iterable[str]) -> None:
    """Workers have the caller's module search path, so there is nothing to copy."""
    for name in names:
        try:
            is_found = name in sys.modules or importlib.util.find_spec(name) is not None
        except ImportError:
            is_found = False
        if not is_found:
            raise ImageBuildError(f"cannot add module {name!r} to the image: it cannot be imported here; install it or set PYTHONPATH")


def _step_key(step: recipe.Skipped | recipe.Modules) -> object:
    if isinstance(step, recipe.Skipped):
        return step.description, step.key, step.file and os.path.isfile(step.file) and files.content_digest(os.path.realpath(step.file))
    paths: list[Path] = []
    for name in step.names:
        spec = getattr(sys.modules[name], "__spec__", None) if name in sys.modules else importlib.util.find_spec(name)
        if spec is not None and spec.submodule_search_locations:
            for folder in spec.submodule_search_locations:
                found = (path for path in sorted(Path(folder).rglob("*")) if "__pycache__" not in path.parts)
                paths += [path for path in found if not step.ignore(path.relative_to(folder))]
        elif spec is not None and spec.origin:
            paths.append(Path(spec.origin))
    return [(path.name, files.content_digest(str(path.resolve()))) for path in paths if path.is_file()]


def _function_key(step: recipe.RunFunction, state: Environment) -> str:
    settings = step.runner._settings()
    code = fingerprint.of_function(step.raw)
    arguments = fingerprint.of_arguments((step.args, step.kwargs), f"the arguments of {settings.name}")
    mounts = [(path, source.record.id, source.options) for path, source in settings.mounts]
    contents = sorted((path, files.content_digest(source)) for path, source in state.files.items())
    return recipe.digest(code, arguments, mounts, settings.buckets, settings.env, state.variables, state.workdir, contents)
