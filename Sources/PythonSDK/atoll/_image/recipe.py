"""The steps of an image. Declaring one reads no file, because every worker that imports the module declares it again."""

import hashlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, TypeAlias

from ..secret import Secret


@dataclass(frozen=True, repr=False)
class Install:
    """One run of pip. `sources` are options such as `--index-url`, whose values may contain passwords."""

    packages: Sequence[str] = ()
    requirement_files: Sequence[str] = ()
    pyproject: str | None = None
    extras: Sequence[str] = ()
    sources: Mapping[str, str] = field(default_factory=dict)
    options: Sequence[str] = ()
    variables: Mapping[str, str] = field(default_factory=dict)
    secrets: Sequence[Secret] = ()
    # The requirement for uv, if `options` are uv's.
    uv: str | None = None


@dataclass(frozen=True, repr=False)
class Variables:
    values: Mapping[str, str]


@dataclass(frozen=True)
class Workdir:
    path: str


@dataclass(frozen=True)
class LocalFiles:
    """`ignore` is None for a single file."""

    source: str
    target: str
    ignore: Callable[[Path], bool] | None


@dataclass(frozen=True)
class Modules:
    names: Sequence[str]
    ignore: Callable[[Path], bool]


@dataclass(frozen=True, repr=False)
class RunFunction:
    """`runner` is the `Function` whose worker calls `raw`."""

    runner: Any
    raw: Callable[..., object]
    args: Sequence[object]
    kwargs: Mapping[str, object]


@dataclass(frozen=True)
class Skipped:
    """A step that needs a container."""

    description: str
    # A digest of its arguments. A change repeats the later build functions.
    key: str = field(default="", repr=False)
    # A local file whose content counts too.
    file: str | None = field(default=None, repr=False)


@dataclass(frozen=True)
class Refused:
    """A step that fails the build with `UnsupportedError`."""

    message: str


@dataclass(frozen=True)
class ForceBuild:
    """The later steps ignore the cache."""


Step: TypeAlias = Install | Variables | Workdir | LocalFiles | Modules | RunFunction | Skipped | Refused | ForceBuild


class Recipe:
    """The part of an `Image` that the runtime needs."""

    _steps: tuple[Step, ...] = ()

    @property
    def _identity(self) -> str:
        """The same in every process that declares the image. It is no cache key, because it ignores local files."""
        installs = [step for step in self._steps if isinstance(step, Install)]
        files = [Path(file).name for step in installs for file in (*step.requirement_files, step.pyproject or "")]
        others = [
            step if isinstance(step, Skipped) else type(step).__name__ for step in self._steps if not isinstance(step, LocalFiles | Modules)
        ]
        return digest([(step.packages, step.extras) for step in installs], files, others)


def joined(*recipes: Recipe) -> Recipe:
    result = Recipe()
    result._steps = tuple(step for each in recipes for step in each._steps)
    return result


def build_functions(image: Recipe | None) -> Recipe | None:
    """The steps up to the last build function, which may fill a volume. None if there is no such function."""
    steps = image._steps if image else ()
    result = Recipe()
    result._steps = steps[: max((index + 1 for index, step in enumerate(steps) if isinstance(step, RunFunction)), default=0)]
    return result if result._steps else None


def digest(*parts: object) -> str:
    return hashlib.sha256(ascii(parts).encode()).hexdigest()[:32]
