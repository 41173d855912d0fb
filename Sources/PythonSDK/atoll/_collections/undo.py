"""Methods whose effect is undone if their caller is interrupted: by a cancelled task, by Ctrl-C, or by a signal handler's exception."""

import contextvars
import threading
from collections.abc import Callable
from types import MethodType
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar, overload

from .. import _output, _threads
from .._aio import Blocking

P = ParamSpec("P")
R = TypeVar("R")
S = TypeVar("S")

_steps = contextvars.ContextVar[list[Callable[[], None]]]("steps")


def on_cancel(step: Callable[[], None]) -> None:
    """Run `step` if the current method's result does not reach its caller."""
    _steps.get([]).append(step)


class _Undoable(Blocking[P, R]):
    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        # Signal handlers run only on the main thread.
        if threading.current_thread() is not threading.main_thread():
            return self._function(*args, **kwargs)
        return _threads.away_from_signals(*_with_undo(lambda: self._function(*args, **kwargs)))

    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        work, undo = _with_undo(lambda: self._function(*args, **kwargs))
        return await _threads.in_thread(work, undo=undo, waits_for_user=self._waits_for_user)


def _with_undo(work: Callable[[], R]) -> tuple[Callable[[], R], Callable[[], None]]:
    steps: list[Callable[[], None]] = []
    context = contextvars.copy_context()
    context.run(_steps.set, steps)

    def undo() -> None:
        try:
            for step in steps:
                step()
        except Exception as error:
            _output.notice(f"an interrupted call could not put back what it had removed: {error}")

    return lambda: context.run(work), undo


class undoable(Generic[S, P, R]):
    """As `blocking`, for a method that calls `on_cancel`."""

    _waits_for_user = False

    def __init__(self, function: Callable[Concatenate[S, P], R]) -> None:
        self._function = function

    @overload
    def __get__(self, instance: None, owner: type[Any]) -> Callable[Concatenate[S, P], R]: ...
    @overload
    def __get__(self, instance: S, owner: type[Any]) -> Blocking[P, R]: ...
    def __get__(self, instance: S | None, owner: type[Any]) -> object:
        return self._function if instance is None else _Undoable(MethodType(self._function, instance), self._waits_for_user)


class undoable_on_user(undoable[S, P, R]):
    """As `undoable`, for a method that waits for the user's functions."""

    _waits_for_user = True
