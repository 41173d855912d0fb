"""Gives each blocking method its asynchronous twin, `method.aio`."""

import functools
from collections.abc import Callable, Generator
from contextlib import AbstractContextManager
from types import MethodType, TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from typing_extensions import Self

from . import _fork, _pacing
from ._threads import finish_in_thread, in_thread

P = ParamSpec("P")
R = TypeVar("R")
S = TypeVar("S")


class Blocking(Generic[P, R]):
    """A function that blocks, and that `aio` runs on another thread. As a class attribute it is a static method."""

    def __init__(self, function: Callable[P, R], waits_for_user: bool = False) -> None:
        self._waits_for_user = waits_for_user
        self._function = function
        functools.update_wrapper(self, function)

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return await in_thread(lambda: self._function(*args, **kwargs), waits_for_user=self._waits_for_user)


class Immediate(Generic[P, R]):
    """A function that does not block, because it returns a `Stream` or a `Context`. `aio` is the same call."""

    def __init__(self, function: Callable[P, R]) -> None:
        self._function = function
        functools.update_wrapper(self, function)

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)


class blocking(Generic[S, P, R]):
    """Decorator for a `Blocking` instance method."""

    _waits_for_user = False

    def __init__(self, function: Callable[Concatenate[S, P], R]) -> None:
        self._function = function

    @overload
    def __get__(self, instance: None, owner: type[Any]) -> Callable[Concatenate[S, P], R]: ...
    @overload
    def __get__(self, instance: S, owner: type[Any]) -> Blocking[P, R]: ...
    def __get__(self, instance: S | None, owner: type[Any]) -> object:
        return self._function if instance is None else Blocking(MethodType(self._function, instance), self._waits_for_user)


class blocking_on_user(blocking[S, P, R]):
    """As `blocking`, for a method that waits for the user's functions."""

    _waits_for_user = True


class immediate(Generic[S, P, R]):
    """Decorator for an `Immediate` instance method."""

    def __init__(self, function: Callable[Concatenate[S, P], R]) -> None:
        self._function = function

    @overload
    def __get__(self, instance: None, owner: type[Any]) -> Callable[Concatenate[S, P], R]: ...
    @overload
    def __get__(self, instance: S, owner: type[Any]) -> Immediate[P, R]: ...
    def __get__(self, instance: S | None, owner: type[Any]) -> object:
        return self._function if instance is None else Immediate(MethodType(self._function, instance))


class Stream(Generic[R]):
    """An iterator for both `for` and `async for`. It belongs to the process that first advances it."""

    def __init__(self, items: Generator[R, None, None], *, waits_for_user: bool = False) -> None:
        self._items = items
        self._waits_for_user = waits_for_user
        self._owner: _fork.Owner | None = None
        # A cancelled `async for` leaves a thread inside the generator, which cannot be closed until that thread is out.
        self._lock = _fork.lock()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> R:
        with self._lock.get():
            self._owner = self._owner or _fork.Owner("an iterator that has started", "create it in the process that reads it")
            self._owner.check()
            return next(self._items)

    def close(self) -> None:
        with self._lock.get():
            if self._owner is None or self._owner.is_here:
                self._items.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> R:
        if self._waits_for_user:
            return await in_thread(self._advance, undo=self.close, waits_for_user=True)
        async with _pacing.step(is_first=self._owner is None):
            return await in_thread(self._advance, undo=self.close)

    async def aclose(self) -> None:
        await finish_in_thread(self.close, waits_for_user=self._waits_for_user)

    def _advance(self) -> R:
        try:
            return next(self)
        except StopIteration:
            raise StopAsyncIteration from None


class Context(Generic[R]):
    """A context manager for both `with` and `async with`."""

    def __init__(self, manager: AbstractContextManager[R]) -> None:
        self._manager = manager

    def __enter__(self) -> R:
        return self._manager.__enter__()

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        self._manager.__exit__(kind, error, traceback)

    async def __aenter__(self) -> R:
        return await in_thread(self.__enter__, undo=lambda: self.__exit__(None, None, None))

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> None:
        await finish_in_thread(lambda: self.__exit__(kind, error, traceback))
