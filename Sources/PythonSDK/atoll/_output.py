"""Status lines and progress bars, all on standard error."""

import contextlib
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any, TypeAlias

ProgressCallback: TypeAlias = Callable[..., Any]

_enabled = 0


@contextlib.contextmanager
def enable_output() -> Iterator[None]:
    """Report the start and end of apps and workers inside the block. Functions' own output is always shown."""
    global _enabled
    _enabled += 1
    try:
        yield
    finally:
        _enabled -= 1


def notice(text: str) -> None:
    sys.stderr.write(f"atoll: {text}\n")
    sys.stderr.flush()


def status(text: str) -> None:
    if _enabled:
        notice(text)


class Progress:
    """The progress of a transfer. It goes to `callback`, or else to a bar if standard error is a terminal and the transfer is long."""

    def __init__(self, description: str, total: int | None, callback: ProgressCallback | None = None) -> None:
        self._callback = callback
        self._lock = threading.Lock()
        self._bar = None
        if callback is None and sys.stderr is not None and sys.stderr.isatty():
            from tqdm import tqdm

            label = description if description.isprintable() else ascii(description)
            self._bar = tqdm(desc=label, total=total, unit="B", unit_scale=True, unit_divisor=1024, delay=1, leave=False)

    def __enter__(self) -> "Progress":
        return self

    def __exit__(self, kind: type[BaseException] | None, *rest: object) -> None:
        if self._bar is not None:
            self._bar.close()
        if self._callback is not None and kind is None:
            self._callback(complete=True)

    @contextlib.contextmanager
    def file(self, name: str, size: int | None) -> Iterator[Callable[[int], None]]:
        """Yields a function that takes the position reached. A retry that starts again is not counted twice."""
        reached = 0
        task = self._report(name=name, size=size)

        def reach(position: int) -> None:
            nonlocal reached
            if position > reached:
                self._report(task_id=task, advance=position - reached)
                reached = position

        yield reach
        self._report(task_id=task, complete=True)

    def _report(self, **event: Any) -> Any:
        with self._lock:
            if self._bar is not None:
                self._bar.update(event.get("advance", 0))
            return None if self._callback is None else self._callback(**event)
