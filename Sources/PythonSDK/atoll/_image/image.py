"""The methods that describe an image."""

import inspect
import os
import posixpath
import re
import shlex
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeAlias

from .. import _unsupported, secret
from .._names import PathLike
from .._runtime.definition import BUILD_TAG
from .._runtime.options import Options
from .._runtime.pickling import snapshot
from ..exception import InvalidError
from ..functions import Function
from . import files, recipe
from .imports import Imports
from .patterns import FilePatternMatcher

Names: TypeAlias = str | Sequence[str]
Ignore: TypeAlias = Sequence[str] | Callable[[Path], bool]

_EXPORT = "export a requirements file and use pip_install_from_requirements()"


class Image(recipe.Recipe):
    """The environment of a function's workers: Python packages, variables, a working directory and local files.

    Each method returns a new image. It is built when its app starts. Steps that need a container are skipped, with one `ImageWarning`.
    """

    @staticmethod
    def debian_slim(python_version: str | None = None, force_build: bool = False, **container: object) -> "Image":
        """This machine with the caller's interpreter."""
        image = Image()._then(force=force_build)
        own = "{}.{}".format(*sys.version_info)
        if python_version is None or f"{python_version}.".startswith(f"{own}."):
            return image
        return image._then(recipe.Skipped(f"Python {python_version} (workers use {own})"))

    @staticmethod
    def from_registry(tag: str, secret: object = None, **container: object) -> "Image":
        return Image()._skip("from_registry", [tag], container)

    from_aws_ecr = from_gcp_artifact_registry = from_registry

    @staticmethod
    def from_dockerfile(path: PathLike, **container: object) -> "Image":
        return Image()._skip("from_dockerfile", [os.path.basename(path)], container, file=_local(path))

    @staticmethod
    def from_scratch(force_build: bool = False, **container: object) -> "Image":
        return Image()._then(recipe.Skipped("from_scratch()"), force=force_build)

    @staticmethod
    def micromamba(python_version: str | None = None, force_build: bool = False, **container: object) -> "Image":
        return Image.debian_slim(python_version, force_build)._skip("micromamba", [], container)

    conda = micromamba

    @staticmethod
    def from_name(name: str, **lookup: object) -> "Image":
        return Image()._refuse("from_name", "declare the image's steps in the program")

    @staticmethod
    def from_id(image_id: str, client: object = None) -> "Image":
        return Image()._refuse("from_id", "declare the image's steps in the program")

    def pip_install(self, *packages: Names, **options: Any) -> "Image":
        """Options: `find_links`, `index_url`, `extra_index_url`, `pre`, `extra_options`, `force_build`, `env` and `secrets`."""
        return self._install(recipe.Install(_flattened(packages)), **options)

    def uv_pip_install(
        self, *packages: Names, requirements: Sequence[PathLike] | None = None, uv_version: str | None = None, **options: Any
    ) -> "Image":
        """As `pip_install`. It uses uv only if `extra_options` or `uv_version` needs it."""
        if isinstance(requirements, str):
            raise InvalidError("invalid requirements: expected a list of paths")
        uv = f"uv=={uv_version}" if uv_version else "uv" if options.get("extra_options") else None
        return self._install(recipe.Install(_flattened(packages), [_local(path) for path in requirements or ()], uv=uv), **options)

    def pip_install_from_requirements(self, requirements_txt: PathLike, find_links: str | None = None, **options: Any) -> "Image":
        return self._install(recipe.Install(requirement_files=[_local(requirements_txt)]), find_links=find_links, **options)

    def pip_install_from_pyproject(self, pyproject_toml: PathLike, optional_dependencies: Sequence[str] = (), **options: Any) -> "Image":
        return self._install(recipe.Install(pyproject=_local(pyproject_toml), extras=_flattened([optional_dependencies])), **options)

    def env(self, vars: Mapping[str, str]) -> "Image":
        return self._then(recipe.Variables(dict(secret._checked_items(vars, "env"))))

    def workdir(self, path: PathLike) -> "Image":
        return self._then(recipe.Workdir(os.fspath(path)))

    def add_local_file(self, local_path: PathLike, remote_path: PathLike, *, copy: bool = False) -> "Image":
        """Each worker gets a private copy at `remote_path`. Later steps see the file even without `copy`."""
        name = Path(local_path).name if os.fspath(remote_path).endswith("/") else ""
        return self._then(recipe.LocalFiles(_local(local_path), _remote(os.fspath(remote_path) + name), None))

    def add_local_dir(self, local_path: PathLike, remote_path: PathLike, *, copy: bool = False, ignore: Ignore = ()) -> "Image":
        """`ignore` has .dockerignore patterns, or is a predicate of a file's relative path."""
        matcher = ignore if callable(ignore) else FilePatternMatcher(*_flattened([ignore]))
        return self._then(recipe.LocalFiles(_local(local_path), _remote(remote_path), matcher))

    def add_local_python_source(self, *modules: str, copy: bool = False, ignore: Ignore = ("**", "!**/*.py")) -> "Image":
        """Workers can import all of the caller's modules, so nothing is copied. The files count for later build functions."""
        return self._then(recipe.Modules(_flattened(modules), ignore if callable(ignore) else FilePatternMatcher(*_flattened([ignore]))))

    def run_function(
        self,
        raw_f: Callable[..., object],
        *,
        args: Sequence[object] = (),
        kwargs: Mapping[str, object] | None = None,
        timeout: float = 3600,
        force_build: bool = False,
        **options: Any,
    ) -> "Image":
        """Call a function once, in a worker that has the earlier steps. `options` are those of `app.function`, such as `volumes`."""
        if not inspect.isfunction(raw_f) or inspect.isgeneratorfunction(raw_f) or inspect.isasyncgenfunction(raw_f):
            raise InvalidError(f"run_function() takes a plain function that is no generator, not {raw_f!r}")
        settings = Options().declared("run_function()", {"timeout": timeout, **options})
        runner: Function[..., None] = Function(files.call_and_save, raw_f.__name__, BUILD_TAG, settings, None)
        # The program may change the arguments before the build, as in a loop over models.
        return self._then(recipe.RunFunction(runner, raw_f, *snapshot((tuple(args), dict(kwargs or {})))), force=force_build)

    def imports(self) -> Imports:
        """Context manager for imports that need to succeed only in this image's workers."""
        return Imports(self._identity)

    def pipe(self, func: Callable[..., "Image"], *args: object, **kwargs: object) -> "Image":
        return func(self, *args, **kwargs)

    def apt_install(self, *packages: Names, **container: object) -> "Image":
        return self._skip("apt_install", _flattened(packages), container)

    def micromamba_install(self, *packages: Names, **container: object) -> "Image":
        return self._skip("micromamba_install", _flattened(packages), container)

    conda_install = micromamba_install

    def run_commands(self, *commands: Names, **container: object) -> "Image":
        return self._skip("run_commands", _flattened(commands), container, _first_word)

    def dockerfile_commands(self, *dockerfile_commands: Names, **container: object) -> "Image":
        return self._skip("dockerfile_commands", _flattened(dockerfile_commands), container, _first_word)

    def entrypoint(self, entrypoint_commands: Sequence[str]) -> "Image":
        return self._skip("entrypoint", entrypoint_commands[:1], {}, _first_word) if entrypoint_commands else self

    def shell(self, shell_commands: Sequence[str]) -> "Image":
        return self._skip("shell", shell_commands[:1], {}, _first_word)

    def cmd(self, cmd: Sequence[str]) -> "Image":
        return self._skip("cmd", cmd[:1], {}, _first_word)

    def uv_sync(self, *args: object, **kwargs: object) -> "Image":
        return self._refuse("uv_sync", _EXPORT)

    def poetry_install_from_file(self, *args: object, **kwargs: object) -> "Image":
        return self._refuse("poetry_install_from_file", _EXPORT)

    def pip_install_private_repos(self, *args: object, **kwargs: object) -> "Image":
        return self._refuse("pip_install_private_repos", "pass a git+ URL to pip_install(), which uses your git credentials")

    def __repr__(self) -> str:
        return f"Image({len(self._steps)} steps)"

    if not TYPE_CHECKING:
        __getattr__ = _unsupported.members("build copy_local_dir copy_local_file hydrate logs object_id publish")

    def _then(self, *steps: recipe.Step, force: bool = False) -> "Image":
        image = Image()
        image._steps = (*self._steps, *([recipe.ForceBuild()] if force else []), *steps)
        return image

    def _skip(
        self,
        method: str,
        arguments: Sequence[str],
        options: Mapping[str, object],
        shown: Callable[[str], str] = str,
        file: str | None = None,
    ) -> "Image":
        # Other options, such as secrets, have no stable text.
        plain = sorted(
            (name, value) for name, value in options.items() if isinstance(value, str | dict) or name == "setup_dockerfile_commands"
        )
        step = recipe.Skipped(f"{method}({', '.join(map(shown, arguments))})", recipe.digest(arguments, plain), file)
        return self._then(step, force=bool(options.get("force_build")))

    def _refuse(self, method: str, advice: str) -> "Image":
        return self._then(recipe.Refused(f"Image.{method}() is not supported; {advice}"))

    def _install(
        self,
        step: recipe.Install,
        *,
        find_links: str | None = None,
        index_url: str | None = None,
        extra_index_url: str | None = None,
        pre: bool = False,
        extra_options: str = "",
        force_build: bool = False,
        env: Mapping[str, str | None] | None = None,
        secrets: Collection[secret.Secret] | None = None,
        **other: object,
    ) -> "Image":
        _unsupported.check_arguments("pip_install()", other, stacklevel=4)
        if not (step.packages or step.requirement_files or step.pyproject):
            return self
        sources = {"--index-url": index_url, "--extra-index-url": extra_index_url, "--find-links": find_links}
        step = replace(
            step,
            sources={option: str(value) for option, value in sources.items() if value},
            options=[*(["--prerelease=allow" if step.uv else "--pre"] if pre else []), *shlex.split(extra_options)],
            variables=dict(secret._checked_items(env or {}, "env")),
            secrets=secret._checked_list(secrets or ()),
        )
        return self._then(step, force=force_build)


def _flattened(groups: Iterable[Names]) -> list[str]:
    items = [item for group in groups for item in (group if isinstance(group, list | tuple) else [group])]
    if not all(isinstance(item, str) for item in items):
        raise InvalidError("invalid argument of an image step: expected strings or lists of strings")
    return list(map(str, items))


def _first_word(command: str) -> str:
    """The rest of a command may contain a password."""
    return re.split(r"[^\w./-]", command.strip(), maxsplit=1)[0] + " ..."


def _local(path: PathLike) -> str:
    return os.path.abspath(os.path.expanduser(path))


def _remote(path: PathLike) -> str:
    if not posixpath.isabs(path):
        raise InvalidError(f"invalid remote_path {os.fspath(path)!r}: expected an absolute path")
    return "/" + posixpath.normpath(path).lstrip("/")
