"""Calls the functions of a served app when they are due."""

from collections.abc import Iterable
from concurrent.futures import Future
from datetime import datetime
from typing import Any

from .. import _output
from .._runtime.protocol import Outcome
from ..functions import Function


class Scheduler:
    """A function has at most one scheduled call at a time. Times that were missed, as during a suspend, lead to one call."""

    def __init__(self, functions: Iterable[Function[..., Any]], start: datetime) -> None:
        self._start = start
        self._schedules = {each: each._options.schedule for each in functions if each._options.schedule is not None}
        self.due = {function: schedule._next(start, start) for function, schedule in self._schedules.items()}
        self._calls: dict[Function[..., Any], Future[Outcome]] = {}

    def tick(self, now: datetime) -> None:
        for function, schedule in self._schedules.items():
            if function in self._calls and self._calls[function].done():
                self._calls.pop(function).result().report(f"the scheduled call of {function.name}")
            if self.due[function] <= now:
                self.due[function] = schedule._next(self._start, now)
                if function in self._calls:
                    _output.notice(f"skipping a scheduled call of {function.name}: the previous one is still running")
                else:
                    self._calls[function] = function._submit((), {})
