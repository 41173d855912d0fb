"""Digests of a build function and its arguments. Pickles cannot serve: those of sets and of a script's classes differ between runs."""

import dataclasses
import enum
import inspect
import os
import re
import sys
from collections.abc import Callable
from types import CodeType, FunctionType, ModuleType, SimpleNamespace

from .._runtime.pickling import dumps
from ..secret import Secret
from .recipe import digest


def of_function(function: Callable[..., object]) -> str:
    """Follows references through the program's own code. A library's object counts by its `repr`, as it may not be picklable."""
    return digest(_Walk(_stable_repr).function(inspect.unwrap(function)))


def of_arguments(arguments: object, what: str) -> str:
    return _Walk(lambda value: dumps(value, what)).digest(arguments)


class _Walk:
    def __init__(self, opaque: Callable[[object], object]) -> None:
        self._opaque = opaque
        # Values that only code refers to need not be picklable.
        self._code: _Walk = self if opaque is _stable_repr else _Walk(_stable_repr)
        # Holds each value, so that its id is not reused.
        self._seen: dict[int, tuple[object, str]] = {}

    def digest(self, value: object) -> str:
        if id(value) not in self._seen:
            self._seen[id(value)] = value, "cycle"
            self._seen[id(value)] = value, digest(type(value).__name__, self._content(value))
        return self._seen[id(value)][1]

    def function(self, function: FunctionType) -> object:
        names: set[str] = set()
        code = _described(function.__code__, names)
        values = [function.__globals__.get(name) for name in sorted(names)]
        for cell in function.__closure__ or ():
            try:
                values.append(cell.cell_contents)
            except ValueError:
                # The variable has no value yet.
                values.append(None)
        # As in `config.MODEL`.
        modules = [each for each in values if isinstance(each, ModuleType) and _is_own(each.__name__)]
        values += [vars(module).get(name) for module in modules for name in sorted(names)]
        return code, self._code.digest([values, function.__defaults__, function.__kwdefaults__])

    def _content(self, value: object) -> object:
        if value is None or value is os.environ or isinstance(value, Secret):
            return None
        if isinstance(value, enum.Enum):
            return value.name, self.digest(value.value)
        if isinstance(value, str | bytes | int | float):
            return value
        if isinstance(value, dict):
            return [self.digest(item) for item in value.items()]
        if isinstance(value, list | tuple):
            return [self.digest(item) for item in value]
        if isinstance(value, set | frozenset):
            return sorted(map(self.digest, value))
        if isinstance(value, ModuleType):
            return value.__name__
        if isinstance(value, classmethod | staticmethod):
            return self.digest(value.__func__)
        if isinstance(value, property):
            return self.digest(value.fget)
        if isinstance(value, FunctionType) and _is_own(value.__module__):
            return self.function(inspect.unwrap(value, stop=lambda each: not inspect.isfunction(vars(each)["__wrapped__"])))
        if isinstance(value, type):
            members = [item for base in value.__mro__ if _is_own(base.__module__) for item in vars(base).items()]
            # Metaclasses keep their own state under private names.
            kept = [(name, each) for name, each in members if name[0] != "_" or inspect.isfunction(each)]
            return value.__qualname__, self._code.digest(kept)
        if dataclasses.is_dataclass(value):
            return self.digest([type(value), {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}])
        if isinstance(value, SimpleNamespace) or (_is_own(type(value).__module__) and hasattr(value, "__dict__")):
            return self.digest([type(value), vars(value)])
        return self._opaque(value)


def _stable_repr(value: object) -> str:
    return re.sub(r" at 0x[0-9a-f]+", "", repr(value))


def _is_own(module: str | None) -> bool:
    """Whether the module belongs to the program, and not to a library."""
    if module is None or (package := module.partition(".")[0]) == "atoll" or package in sys.stdlib_module_names:
        return False
    return not re.search("/(site|dist)-packages/", getattr(sys.modules.get(module), "__file__", None) or "")


def _described(constant: object, names: set[str]) -> object:
    """Code without its line numbers and addresses. Collects the names that it uses."""
    if isinstance(constant, CodeType):
        names.update(constant.co_names)
        return constant.co_name, constant.co_code, constant.co_names, [_described(each, names) for each in constant.co_consts]
    return sorted(map(repr, constant)) if isinstance(constant, frozenset) else constant
