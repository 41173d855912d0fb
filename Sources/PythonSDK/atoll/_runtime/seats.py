"""Shares a pool's workers between its threads."""

import threading
from collections.abc import Callable

from .worker import Worker


class Seats:
    """A worker has one seat for each call that it can run at once. It starts when all others are full, and stops when it is empty."""

    def __init__(self, per_worker: int, workers_max: int, start: Callable[[], Worker], stop: Callable[[Worker, bool], None]) -> None:
        self._per_worker = per_worker
        self._workers_max = workers_max
        self._start = start
        self._stop = stop
        self._lock = threading.Lock()
        self._taken: dict[Worker, int] = {}

    def take(self) -> Worker:
        while True:
            with self._lock:
                worker = next((each for each, count in self._taken.items() if count < self._per_worker and each.is_usable), None)
                running = [each for each in self._taken if not each.has_exited]
                ending = next((each for each in running if not each.is_usable), None)
                if worker is not None or ending is None or len(running) < self._workers_max:
                    worker = worker or self._start()
                    self._taken[worker] = self._taken.get(worker, 0) + 1
                    return worker
            # Its successor must see its final commit, and may need its port.
            ending.stop()

    def leave(self, worker: Worker, reports_failure: bool) -> None:
        with self._lock:
            self._taken[worker] -= 1
            if self._taken[worker]:
                return
            worker.retire()
        self._stop(worker, reports_failure)
        with self._lock:
            del self._taken[worker]
