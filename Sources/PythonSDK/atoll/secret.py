"""Credentials for functions and bucket mounts."""

import os
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from . import _unsupported
from ._process import is_local
from .exception import InvalidError, NotFoundError

# Variables that describe a login session or an interpreter, and belong to no secret.
_SESSION = re.compile(r"PATH|HOME|USER|LOGNAME|SHELL|PWD|TERM|TMPDIR|TZ|LANG|LANGUAGE|VIRTUAL_ENV|(LC_|LD_|XDG_|PYTHON)\w*")


@dataclass(frozen=True, repr=False)
class Secret:
    """Environment variables for a function or a `CloudBucketMount`. They are never sent to the cluster."""

    _items: tuple[tuple[str, str], ...] = ()
    _name: str | None = None
    _required_keys: tuple[str, ...] = ()
    # The directory in which the search for a dotenv file starts, and the file's name.
    _dotenv: tuple[str, str] | None = None

    @staticmethod
    def from_dict(env_dict: Mapping[str, str | None] = {}) -> "Secret":
        """Entries whose value is None are omitted."""
        return Secret(_checked_items(env_dict, "secret"))

    @staticmethod
    def from_name(name: str, *, environment_name: str | None = None, required_keys: Sequence[str] = (), client: object = None) -> "Secret":
        """Atoll stores no secrets, so every name means the caller's environment variables. They are read when a worker starts."""
        return Secret((), name, tuple(required_keys))

    @staticmethod
    def from_local_environ(env_keys: Sequence[str]) -> "Secret":
        """The values that these variables have now."""
        if is_local() and (missing := [key for key in env_keys if key not in os.environ]):
            raise InvalidError(f"cannot make a secret from the environment; set {' and '.join(missing)}")
        return Secret.from_dict({key: os.environ.get(key) for key in env_keys})

    @staticmethod
    def from_dotenv(path: str | os.PathLike[str] | None = None, *, filename: str = ".env", client: object = None) -> "Secret":
        """The nearest such file in or above `path`, by default the working directory. It is read when a worker starts."""
        return Secret(_dotenv=(os.path.abspath(path or "."), filename))

    @staticmethod
    def lookup(name: str, *, environment_name: str | None = None, required_keys: Sequence[str] = (), client: object = None) -> "Secret":
        """Deprecated: `from_name`."""
        _unsupported.deprecated("Secret.lookup()", "Secret.from_name()")
        return Secret.from_name(name, required_keys=required_keys)

    @property
    def name(self) -> str | None:
        return self._name

    def __repr__(self) -> str:
        return f"Secret.from_{'dotenv' if self._dotenv else 'dict'}(...)" if self._name is None else f"Secret.from_name({self._name!r})"

    if not TYPE_CHECKING:
        objects = _unsupported.placeholder("Secret.objects", "secret")
        __getattr__ = _unsupported.members("hydrate info object_id update")

    def _values(self) -> Mapping[str, str]:
        if self._dotenv is not None:
            return _read_dotenv(Path(self._dotenv[0]), self._dotenv[1])
        if missing := [key for key in self._required_keys if key not in os.environ]:
            raise NotFoundError(f"cannot read secret {self._name!r}: Atoll takes it from the environment; set {' and '.join(missing)}")
        return dict(self._items) if self._name is None else os.environ


def _variables(secrets: Iterable[Secret], image: Mapping[str, str] = {}, warn: Callable[[str], None] = lambda text: None) -> dict[str, str]:
    """What the secrets add to the caller's environment. Each overrides the image's variables and the earlier secrets."""
    variables: dict[str, str] = {}
    for each in secrets:
        values = each._values()
        if each._name is not None and each._required_keys:
            values = {key: values[key] for key in each._required_keys}
        elif each._name is not None:
            # Its keys are unknown. A worker inherits the caller's variables anyway, so only those that are set otherwise matter.
            earlier = {**image, **variables}
            values = {key: values[key] for key in earlier if values.get(key, earlier[key]) != earlier[key] and not _SESSION.fullmatch(key)}
            if values:
                warn(
                    f"secret {each._name!r} takes {', '.join(sorted(values))} from your environment, overriding the image or an earlier "
                    "secret; list the secret's variables in required_keys="
                )
        variables.update(values)
    return variables


def _checked_items(values: Mapping[str, str | None], what: str) -> tuple[tuple[str, str], ...]:
    if not isinstance(values, Mapping) or not all(isinstance(k, str) and isinstance(v, str | None) for k, v in values.items()):
        raise InvalidError(f"invalid {what}: expected a dict from variable name to string")
    if any(not key or "=" in key or "\0" in f"{key}{value}" for key, value in values.items()):
        raise InvalidError(f"invalid {what}: a name is empty or contains '=', or an entry contains NUL")
    return tuple(sorted((key, value) for key, value in values.items() if value is not None))


def _checked_list(secrets: Collection[Secret]) -> tuple[Secret, ...]:
    if not isinstance(secrets, Collection) or not all(isinstance(each, Secret) for each in secrets):
        raise InvalidError("invalid secrets: expected a list of Secret objects; use Secret.from_dict()")
    return tuple(secrets)


def _read_dotenv(start: Path, name: str) -> dict[str, str]:
    dotenv = _unsupported.optional("dotenv", "read a dotenv file", "python-dotenv")
    for directory in (start, *start.parents):
        if os.path.isfile(directory / name):
            values = {key: value or "" for key, value in dotenv.dotenv_values(directory / name).items()}
            return dict(_checked_items(values, str(directory / name)))
    raise NotFoundError(f"cannot read a secret: there is no {name} in or above {start}; create it, or pass its directory to from_dotenv()")
