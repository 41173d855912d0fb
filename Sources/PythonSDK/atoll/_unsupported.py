"""Warnings and errors for the parts of Modal's API that Atoll ignores, deprecates or lacks."""

import warnings
from collections.abc import Mapping
from typing import NoReturn

from ._process import is_local
from .exception import DeprecationError, ResourceHintWarning, UnsupportedError

_RESOURCE_HINTS = ("gpu", "cpu", "memory", "ephemeral_disk")
_ADVICE = {
    "image": "workers use the caller's Python environment, so install the packages there",
    "secret": "workers inherit the caller's environment variables",
    "secrets": "workers inherit the caller's environment variables",
    "mounts": "workers see the caller's files",
    "cloud": "choose a region instead",
    "schedule": "run the program from cron or a systemd timer",
}
_MODULE_NAMES = frozenset(
    "Cls Cron Dict Image Mount Period Proxy Queue Sandbox asgi_app batched concurrent enter exit "  # noqa: SIM905
    "fastapi_endpoint gpu method parameter web_endpoint web_server wsgi_app".split()
)
_warned_hints: set[str] = set()


def deprecated(old: str, new: str, stacklevel: int = 3) -> None:
    # Every worker that imports the module would repeat the warning.
    if is_local():
        warnings.warn(f"{old} is deprecated; use {new}", DeprecationError, stacklevel=stacklevel)


def refuse(what: str, name: str) -> NoReturn:
    advice = _ADVICE.get(name.lower(), "Atoll provides storage and runs functions only as local processes")
    raise UnsupportedError(f"{what} is not supported; {advice}")


def check_arguments(caller: str, arguments: Mapping[str, object]) -> None:
    """Warn once about each resource hint in `arguments`, and refuse anything else."""
    for name in arguments:
        if name not in _RESOURCE_HINTS:
            refuse(f"argument {name!r} of {caller}", name)
    new = [name for name, value in arguments.items() if value is not None and name not in _warned_hints]
    if new and is_local():
        _warned_hints.update(new)
        message = f"ignoring {', '.join(new)}: workers are processes on this machine and share its resources"
        warnings.warn(message, ResourceHintWarning, stacklevel=3)


def module_attribute(name: str) -> NoReturn:
    if name in _MODULE_NAMES:
        refuse(f"atoll.{name}", name)
    raise AttributeError(f"module 'atoll' has no attribute {name!r}")
