"""State that must not cross into another process.

A forked child shares its parent's sockets and file offsets, inherits held locks, and has none of its other threads. So an object keeps
such state in a `PerProcess`, or has an `Owner` and refuses to work elsewhere.
"""

import os
import threading
from collections.abc import Callable
from typing import Any, Generic, NoReturn, TypeVar

from .exception import InvalidError

T = TypeVar("T")

_generation = 0


def _after_fork() -> None:
    global _generation
    _generation += 1


os.register_at_fork(after_in_child=_after_fork)


def process() -> tuple[int, int]:
    """Identifies this process. The process id is not enough, because a descendant can get that of a dead ancestor."""
    return os.getpid(), _generation


class PerProcess(Generic[T]):
    """A value that each process, and each pickled copy, creates at first use. Racing threads may all call `create`, but get one value."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        # The ancestors' values stay referenced, so that their finalizers do not run here.
        self._values: dict[tuple[int, int], T] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        return PerProcess, (self._create,)

    def get(self) -> T:
        key = process()
        return self._values[key] if key in self._values else self._values.setdefault(key, self._create())


def lock() -> "PerProcess[threading.RLock]":
    """A lock that is free after a fork. It is reentrant, because a finalizer or signal handler can call the SDK on the holder's thread."""
    return PerProcess(threading.RLock)


class Owner:
    """Ties work in progress to the process that creates this object. `subject` and `advice` appear in errors."""

    def __init__(self, subject: str, advice: str) -> None:
        self._process = process()
        self._subject = subject
        self._advice = advice

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot pickle {self._subject}; {self._advice}")

    @property
    def is_here(self) -> bool:
        return self._process == process()

    def check(self) -> None:
        if not self.is_here:
            raise InvalidError(f"cannot use {self._subject} from a forked process; {self._advice}")
