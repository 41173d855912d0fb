"""Digests of a build function and its arguments. Pickles cannot serve: those of sets and of a script's classes differ between runs."""

import collections
import contextlib
import copyreg
import dataclasses
import dis
import enum
import functools
import hashlib
import inspect
import itertools
import os
import re
import sys
from collections.abc import Callable, ItemsView, Iterator, KeysView, ValuesView
from types import BuiltinFunctionType, CodeType, FunctionType, MappingProxyType, MethodType, ModuleType, SimpleNamespace
from typing import Any

from .._handle import Handle
from .._runtime.definition import Wrapper
from .._runtime.pickling import dumps
from ..secret import Secret
from .recipe import digest

_DEPTH_MAX = 60
_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF")
_ATTRIBUTE_LOADS = ("LOAD_ATTR", "LOAD_METHOD")
# Metaclasses keep their own state under such names.
_METACLASS = re.compile("_.*_|_abc_.*")
# Except a version, and these, in which pydantic, attrs and msgspec keep the defaults of fields.
_FIELDS = ("__version__", "__pydantic_fields__", "__private_attributes__", "__fields__", "__attrs_attrs__", "__struct_defaults__")


def of_function(function: Callable[..., object]) -> str:
    """Covers the function's source text, and follows its references through the program's own code and through any wrapper."""
    source = ""
    with contextlib.suppress(OSError, SyntaxError):
        # The text of a lambda is that of its whole statement.
        source = "" if function.__name__ == "<lambda>" else inspect.getsource(function)
    walk, inner = _Walk(_named), inspect.unwrap(function)
    # Its code counts even if the program is installed as a package.
    return digest(source, walk.function(inner) if inspect.isfunction(inner) else None, walk.digest(function), walk.deferred())


def of_arguments(arguments: object, what: str) -> str:
    dumps(arguments, what)
    walk = _Walk(lambda handle: dumps(handle, what))
    return digest(walk.digest(arguments), walk.deferred())


class _Walk:
    """`of_handle` describes an object of the SDK."""

    def __init__(self, of_handle: Callable[[object], object]) -> None:
        self._of_handle = of_handle
        # Holds each value, so that its id is not reused.
        self._seen: dict[int, tuple[object, str]] = {}
        self._depth = 0
        self._deferred: list[object] = []

    def digest(self, value: object) -> str:
        if id(value) in self._seen:
            return self._seen[id(value)][1]
        # A class comes later. Through it an object can reach others of a set, and its digest would depend on that set's order.
        if isinstance(value, type) or self._depth >= _DEPTH_MAX:
            self._deferred.append(value)
            self._seen[id(value)] = value, value.__qualname__ if isinstance(value, type) else "deep"
        else:
            self._seen[id(value)] = value, "cycle"
            self._seen[id(value)] = value, self._described(value)
        return self._seen[id(value)][1]

    def deferred(self) -> list[str]:
        """The digests of what `digest` has only named."""
        results: list[str] = []
        # Values that only a class refers to are not sent to the worker.
        self._of_handle = _named
        while values := sorted(self._deferred, key=lambda each: each.__qualname__ if isinstance(each, type) else ""):
            self._deferred = []
            results += map(self._described, values)
        return results

    def _described(self, value: object) -> str:
        self._depth += 1
        try:
            return digest(type(value).__name__, self._content(value), self._behaviour(value))
        finally:
            self._depth -= 1

    def _behaviour(self, value: object) -> object:
        """What an object has beside its content, such as the methods of the program's own enum, tuple or dict."""
        if isinstance(value, collections.defaultdict):
            return self.digest([type(value), value.default_factory])
        if isinstance(value, type) or not _is_own(type(value).__module__):
            return None
        state: object = None
        # It includes slots, and the items of a base class that is written in C.
        with contextlib.suppress(Exception):
            state = None if isinstance(value, enum.Enum) else (getattr(value, "__dict__", {}), _reduced(value))
        return self.digest([type(value), state])

    def function(self, function: FunctionType) -> object:
        instructions = list(_instructions(function.__code__))
        attributes = sorted({each.argval for each in instructions if each.opname in _ATTRIBUTE_LOADS})
        loads = [(each, after) for each, after in itertools.pairwise(instructions) if each.opname in _LOADS]
        passed_on = {each.argval for each, after in loads if after.opname not in _ATTRIBUTE_LOADS}
        variables = {each.argval: function.__globals__.get(each.argval) for each, _ in loads if each.opname != "LOAD_DEREF"}
        variables.update(zip(function.__code__.co_freevars, _captured(function), strict=True))
        for name, value in variables.items():
            # As in `config.MODEL`: the rest of that module does not matter.
            if isinstance(value, ModuleType) and _is_own(value.__name__) and name not in passed_on:
                variables[name] = [value.__name__, *map(vars(value).get, attributes)]
        return _code_of(function.__code__), self.digest([variables, function.__defaults__, function.__kwdefaults__, vars(function)])

    def _content(self, value: object) -> object:
        if value is None or value is os.environ or isinstance(value, Secret):
            return None
        if isinstance(value, enum.Enum):
            return value.name, self.digest(value.value)
        if isinstance(value, bytes):
            return hashlib.sha256(value).digest()
        if isinstance(value, str | int | float):
            return value
        if isinstance(value, dict | MappingProxyType):
            return [self.digest(item) for item in value.items()]
        if isinstance(value, list | tuple | KeysView | ValuesView | ItemsView):
            return [self.digest(item) for item in value]
        if isinstance(value, set | frozenset):
            return sorted(map(self.digest, value))
        if isinstance(value, ModuleType):
            members = list(vars(value).items()) if _is_own(value.__name__) else []
            return value.__name__, self.digest([(name, each) for name, each in members if name in _FIELDS or not name.startswith("__")])
        if isinstance(value, FunctionType) and _is_own(value.__globals__.get("__name__", value.__module__)):
            return self.function(value)
        if isinstance(value, type):
            members = [item for base in value.__mro__ if _is_own(base.__module__) for item in vars(base).items()]
            kept = [(name, each) for name, each in members if _is_authored(name, each)]
            bases = [(None if _is_own(base.__module__) else base.__module__, base.__qualname__) for base in value.__mro__]
            return bases, self.digest(kept)
        if (parts := _wrapped(value)) is not None:
            return self.digest(parts)
        if dataclasses.is_dataclass(value):
            return self.digest([type(value), {each.name: getattr(value, each.name, None) for each in dataclasses.fields(value)}])
        if isinstance(value, SimpleNamespace) or (_is_own(type(value).__module__) and hasattr(value, "__dict__")):
            return self.digest([type(value), vars(value)])
        return self._of_handle(value) if type(value).__module__.partition(".")[0] == "atoll" else self._library_state(value)

    def _library_state(self, value: object) -> object:
        """What pickle would store, since a `repr` may omit some of it. Failing that, the `repr` and the program's callables in it."""
        # This logger's state differs in every run.
        if not type(value).__module__.startswith("loguru"):
            with contextlib.suppress(Exception):
                dumps(value, "a value")
                return self.digest(_reduced(value))
        return _stable_repr(value), self.digest(_own_callables(list(getattr(value, "__dict__", {}).values())))


def _is_authored(name: str, member: object) -> bool:
    """Whether a class's member was written by the program, or holds what was."""
    is_constant = isinstance(member, str) and name not in ("__module__", "__doc__")
    is_method = inspect.isfunction(member) or hasattr(member, "__wrapped__")
    return not _METACLASS.fullmatch(name) or name in _FIELDS or is_constant or is_method


def _named(handle: object) -> object:
    """A file system that the app has looked up also counts by its id, so a build fills it again after it was deleted."""
    return _stable_repr(handle), handle.object_id if isinstance(handle, Handle) and handle.is_hydrated else None


def _wrapped(value: object) -> list[object] | None:
    """What a call of `value` depends on, if it only passes the call on."""
    if isinstance(value, Wrapper):
        return value._sources()
    if isinstance(value, classmethod | staticmethod):
        return [value.__func__]
    if isinstance(value, property):
        return [value.fget, value.fset]
    if isinstance(value, functools.cached_property | functools.singledispatchmethod):
        return [value.func, getattr(value, "dispatcher", None)]
    if isinstance(value, functools.partial | functools.partialmethod):
        return [value.func, value.args, value.keywords]
    if isinstance(value, MethodType | BuiltinFunctionType):
        # As in `from random import choice`: the state of that shared generator differs in every run.
        is_random = re.match(r"random$|numpy\.random", type(value.__self__).__module__)
        return [value.__func__ if isinstance(value, MethodType) else value.__qualname__, None if is_random else value.__self__]
    if isinstance(value, FunctionType):
        registered = list(vars(value).get("registry", {}).values()) if "dispatch" in vars(value) else []
        return [value.__module__, value.__qualname__, *_own_callables([*vars(value).values(), *_captured(value), *registered])]
    if callable(value) and not _is_own(type(value).__module__) and "__wrapped__" in getattr(value, "__dict__", ()):
        return [type(value), vars(value)["__wrapped__"]]
    return None


def _reduced(value: Any) -> object:
    reduced = copyreg.dispatch_table.get(type(value), lambda each: each.__reduce_ex__(4))(value)
    return reduced if isinstance(reduced, str) else [list(part) if isinstance(part, Iterator) else part for part in reduced]


def _own_callables(values: list[object]) -> list[object]:
    """A wrapper takes the module of what it wraps."""
    return [each for each in values if isinstance(each, functools.partial) or (callable(each) and _is_own(_module_of(each)))]


def _module_of(value: object) -> str | None:
    name = getattr(value, "__module__", None)
    return name if isinstance(name, str) else None


def _captured(function: FunctionType) -> Iterator[object]:
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:
            # The variable has no value yet.
            yield None


def _stable_repr(value: object) -> str:
    return re.sub(r" at 0x[0-9a-f]+", "", repr(value))


def _is_own(module: str | None) -> bool:
    """Whether the module belongs to the program, and not to a library."""
    if module is None or (package := module.partition(".")[0]) == "atoll" or package in sys.stdlib_module_names:
        return False
    return not re.search("/(site|dist)-packages/", getattr(sys.modules.get(module), "__file__", None) or "")


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    """Also those of nested functions, classes and comprehensions."""
    yield from (each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG")
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _instructions(constant)


def _code_of(constant: object) -> object:
    """Code without its line numbers and addresses."""
    if isinstance(constant, CodeType):
        return constant.co_name, constant.co_code, constant.co_names, list(map(_code_of, constant.co_consts))
    return sorted(map(repr, constant)) if isinstance(constant, frozenset) else constant
