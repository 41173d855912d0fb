"""Modal's names and modules that Atoll lacks. Importing one succeeds, and using it raises `UnsupportedError`."""

import functools
import importlib
import sys
from collections.abc import Callable
from dataclasses import replace
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TypeVar

from .. import _unsupported, exception
from . import marks

T = TypeVar("T")

_NAMES = frozenset(
    "Cluster Environment OutboundPolicy OutboundRoute Probe Proxy Sandbox SandboxSnapshot SchedulerPlacement "  # noqa: SIM905
    "Server Tunnel Workspace build container_app current_function_call_id current_input_id forward interact".split()
)
# A module applies these while it is imported, so only a call of what they decorate fails.
_DECORATORS = ("clustered", "http_server", "sessioned")
_MODULES = frozenset(
    "billing call_graph cls cluster config container_process environments experimental file_pattern_matcher gpu image "  # noqa: SIM905
    "io_streams mount output parallel_map partial_function proxy runner running_app sandbox schedule scheduler_placement "
    "server serving stream_type types workspace".split()
)
_EXCEPTIONS = frozenset(
    "ClientClosed ConnectionError DeserializationError ExecTimeoutError FunctionCallError InternalError InternalFailure "  # noqa: SIM905
    "InteractiveTimeoutError LogsFetchError ModuleNotMountable MountUploadTimeoutError RequestSizeError SerializationError "
    "SnapshotCreationError UnimplementedError UserCodeException VersionError WorkspaceManagementError".split()
)
# Never issued, but programs filter them.
_WARNINGS = {name: type(name, (UserWarning,), {}) for name in ("AsyncUsageWarning", "InternalAPIWarning", "ServerWarning")}


class _Importer:
    """Python consults it last, for a module that has no file."""

    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        package, _, module = name.partition(".")
        return ModuleSpec(name, self) if package == "atoll" and module in _MODULES else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = functools.partial(_module_attribute, module.__name__.removeprefix("atoll."))


def install() -> Callable[[str], object]:
    """Returns the package's `__getattr__`."""
    sys.meta_path.append(_Importer())
    vars(exception)["__getattr__"] = _exception
    return _package_attribute


def _package_attribute(name: str) -> object:
    if name in _MODULES:
        return importlib.import_module(f"atoll.{name}")
    if name in _DECORATORS:
        return _decorator(name)
    if name in _NAMES:
        return _unsupported.placeholder(f"atoll.{name}", name)
    raise AttributeError(f"module 'atoll' has no attribute {name!r}")


def _module_attribute(module: str, name: str) -> object:
    package = sys.modules["atoll"]
    if name.startswith("_"):
        raise AttributeError(f"module 'atoll.{module}' has no attribute {name!r}")
    if name in package.__all__:
        return getattr(package, name)
    if name in _DECORATORS:
        return _decorator(name)
    if module == "gpu":
        # The old spelling of a resource hint: gpu=modal.gpu.A100(count=2).
        return lambda *args, **kwargs: name
    return _unsupported.placeholder(f"atoll.{module}.{name}", name if module == "experimental" else module)


def _decorator(name: str) -> Callable[..., object]:
    def mark(target: T) -> T:
        setattr(target, marks.ATTRIBUTE, replace(marks.of(target), refusal=_unsupported.message(f"@{name}()", name)))
        return target

    return lambda *args, **kwargs: mark


def _exception(name: str) -> object:
    if name in _WARNINGS:
        return _WARNINGS[name]
    if name in _EXCEPTIONS or name.startswith("Sandbox"):
        return _unsupported.placeholder(f"atoll.exception.{name}", name)
    raise AttributeError(f"module 'atoll.exception' has no attribute {name!r}")
