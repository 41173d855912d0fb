"""Methods whose effect is undone if the task that awaits them is cancelled, as by `asyncio.wait_for`."""

import contextvars
from collections.abc import Callable
from types import MethodType
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from .._aio import Blocking
from .._threads import in_thread

P = ParamSpec("P")
R = TypeVar("R")
S = TypeVar("S")

_steps = contextvars.ContextVar[list[Callable[[], None]]]("steps")


def on_cancel(step: Callable[[], None]) -> None:
    """Run `step` if the current method's result does not reach its caller. It has no effect in a blocking call."""
    _steps.get([]).append(step)


class _Undoable(Blocking[P, R]):
    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        steps: list[Callable[[], None]] = []
        context = contextvars.Context()
        context.run(_steps.set, steps)

        def undo() -> None:
            for step in steps:
                step()

        return await in_thread(lambda: context.run(self._function, *args, **kwargs), undo=undo, waits_for_user=True)


class undoable(Generic[S, P, R]):
    """As `blocking_on_user`, for a method that calls `on_cancel`."""

    def __init__(self, function: Callable[Concatenate[S, P], R]) -> None:
        self._function = function

    @overload
    def __get__(self, instance: None, owner: type[Any]) -> Callable[Concatenate[S, P], R]: ...
    @overload
    def __get__(self, instance: S, owner: type[Any]) -> Blocking[P, R]: ...
    def __get__(self, instance: S | None, owner: type[Any]) -> object:
        return self._function if instance is None else _Undoable(MethodType(self._function, instance))
