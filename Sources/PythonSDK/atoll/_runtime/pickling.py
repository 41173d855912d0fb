"""Pickles the user's functions, values and exceptions for another process of the same interpreter."""

import functools
import io
import marshal
import os
import pickle
import sys
import traceback
import weakref
from collections.abc import Callable, Mapping
from types import CodeType, FunctionType, ModuleType, TracebackType
from typing import Any, TypeVar, cast

import cloudpickle
import tblib.pickling_support

from .._binding import Binding, active_runs
from .._image import imports
from .._process import is_local
from ..exception import Error, InvalidError

T = TypeVar("T")
_Reducers = Mapping[type, Callable[[Any], object]]

# Classes that this process has pickled by value.
_sent: "weakref.WeakSet[type]" = weakref.WeakSet()


def dumps(value: object, what: str, reducers: _Reducers | None = None) -> bytes:
    """`reducers` replace the `__reduce__` of their types."""
    try:
        return _dumps(value, reducers)
    except Error:
        raise
    except Exception as error:
        raise InvalidError(f"cannot pickle {what}: {error}") from error


def dumps_function(function: object, what: str) -> bytes:
    """After `from os import environ`, a function must see the variables of its worker, and not a copy of the caller's."""
    return dumps(function, what, {type(os.environ): lambda value: (getattr, (os, "environ")) if value is os.environ else NotImplemented})


def snapshot(value: T) -> T:
    """A deep copy that shares classes, functions, modules and the SDK's objects. A value that cannot be pickled is
    returned as it is, and fails when it is sent.
    """
    shared: list[object] = []

    class Writer(cloudpickle.Pickler):  # type: ignore[misc]
        def persistent_id(self, each: object) -> str | None:
            if not isinstance(each, type | FunctionType | ModuleType) and type(each).__module__.partition(".")[0] != "atoll":
                return None
            shared.append(each)
            return str(len(shared) - 1)

    class Reader(pickle.Unpickler):
        def persistent_load(self, index: str) -> object:
            return shared[int(index)]

    buffer = io.BytesIO()
    try:
        Writer(buffer).dump(value)
        return cast(T, Reader(io.BytesIO(buffer.getvalue())).load())
    except Exception:
        return value


def dumps_error(error: BaseException) -> bytes:
    """With its traceback and causes. Arguments and attributes that cannot be pickled become their `repr`."""
    if error.__traceback__ is not None:
        tblib.pickling_support.install(error)
    try:
        return _dumps(error)
    except Exception:
        _replace_unpicklable(error, set())
        return _dumps(error)


def drop_columns(error: BaseException | None, seen: set[int]) -> None:
    """The frames of an unpickled traceback have stand-in code, for which Python would underline the wrong part of each line."""
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    frames = list(traceback.walk_tb(error.__traceback__))
    error.__traceback__ = None
    for frame, line in reversed(frames):
        error.__traceback__ = TracebackType(error.__traceback__, frame, -1, line)
    for other in (error.__cause__, error.__context__):
        drop_columns(other, seen)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    reducers: _Reducers

    def reducer_override(self, value: object) -> Any:
        if reduce := self.reducers.get(type(value)):
            return reduce(value)
        # cloudpickle may drop the file name, which tracebacks need.
        if isinstance(value, CodeType):
            return marshal.loads, (marshal.dumps(value),)
        # Only the app's process can create an anonymous file system.
        if isinstance(value, Binding) and value.is_anonymous and active_runs:
            value.resolve()
        reduced = super().reducer_override(value)
        # A class or function that is pickled by value has a sixth item, which sets its state.
        if isinstance(reduced, tuple) and len(reduced) == 6:
            if isinstance(value, type):
                _sent.add(value)
            return *reduced[:5], functools.partial(_set_state, reduced[5])
        return reduced


def _dumps(value: object, reducers: _Reducers | None = None) -> bytes:
    buffer = io.BytesIO()
    pickler = _Pickler(buffer)
    pickler.reducers = reducers or {}
    pickler.dump(value)
    return buffer.getvalue()


def _set_state(setter: Callable[[Any, Any], object], value: type | FunctionType, state: object) -> None:
    # A class that comes back with a result must keep its own methods. Their copies see only a snapshot of the globals.
    if is_local() and value in _sent:
        return
    setter(value, state)
    if isinstance(value, FunctionType) and value.__module__ == "__main__":
        value.__globals__.update(imports.script_globals | value.__globals__)
    # Plain pickle, and so shelve and multiprocessing, look up the script's classes and functions by name.
    if not is_local() and value.__module__ == "__main__" and value.__qualname__.isidentifier():
        setattr(sys.modules["__main__"], value.__qualname__, value)


def _replace_unpicklable(error: BaseException | None, seen: set[int]) -> None:
    if error is None or id(error) in seen:
        return
    seen.add(id(error))
    for other in (error.__cause__, error.__context__, *(each for each in error.args if isinstance(each, BaseException))):
        _replace_unpicklable(other, seen)
    error.args = tuple(map(_picklable, error.args))
    vars(error).update({name: _picklable(value) for name, value in vars(error).items()})


def _picklable(value: object) -> object:
    try:
        _dumps(value)
    except Exception:
        return repr(value)
    return value
