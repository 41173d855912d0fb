"""The workers of one function, and the calls that wait for them."""

import collections
import contextlib
import threading
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from dataclasses import dataclass, field

from ..exception import ResourceExhaustedError
from .protocol import Outcome, Settings
from .worker import Worker

_WAITING_CALLS = 100_000


@dataclass(eq=False)
class _Job:
    arguments: bytes
    future: Future[Outcome] = field(default_factory=Future)
    is_over: threading.Event = field(default_factory=threading.Event)
    # Set while a worker runs it.
    worker: Worker | None = None


class Pool:
    """Each worker has a thread, which runs calls until it has been idle for `settings.idle_timeout`.

    A call goes to an idle worker, else to a new one, else into the queue. Cancelling a running call's future kills its worker.
    """

    def __init__(self, settings: Settings, size: int, start: Callable[[], Worker], stop: Callable[[Worker, bool], None]) -> None:
        self._settings = settings
        self._size = size
        self._start = start
        self._stop = stop
        self._changed = threading.Condition()
        self._waiting: collections.deque[_Job] = collections.deque()
        self._open: set[_Job] = set()
        self._threads: list[threading.Thread] = []
        self._serving = 0
        self._idle = 0
        self._ending: Outcome | None = None

    def submit(self, arguments: bytes) -> Future[Outcome]:
        job = _Job(arguments)
        with self._changed:
            if self._ending is not None:
                job.future.set_result(self._ending)
                return job.future
            if len(self._open) >= _WAITING_CALLS:
                raise ResourceExhaustedError(
                    f"{_WAITING_CALLS:,} calls of {self._settings.name} are waiting; use map(), which paces itself"
                )
            self._open.add(job)
            job.future.add_done_callback(lambda done: self._finished(job))
            if self._idle <= len(self._waiting) and self._serving < self._size:
                self._serving += 1
                self._threads = [thread for thread in self._threads if thread.is_alive()]
                self._threads.append(threading.Thread(target=self._serve, args=(job,), name="atoll-worker", daemon=True))
                self._threads[-1].start()
            else:
                self._waiting.append(job)
                self._changed.notify()
        return job.future

    def end(self, outcome: Outcome) -> int:
        """Finish all open calls with `outcome`, and begin to stop the workers. Returns the number of those calls."""
        with self._changed:
            self._ending = outcome
            self._waiting.clear()
            jobs = list(self._open)
            self._changed.notify_all()
        for job in jobs:
            _resolve(job, outcome)
        return len(jobs)

    def join(self) -> None:
        """Every wait of a worker's thread has a bound."""
        for thread in list(self._threads):
            thread.join()

    def _finished(self, job: _Job) -> None:
        with self._changed:
            self._open.discard(job)
            job.is_over.set()
            if job.worker is not None:
                job.worker.kill()

    def _serve(self, first: _Job) -> None:
        worker: Worker | None = None
        job: _Job | None = first
        while job is not None:
            worker = self._run(job, worker)
            job = self._next()
        if worker is not None:
            self._stop(worker, True)

    def _next(self) -> _Job | None:
        with self._changed:
            self._idle += 1
            self._changed.wait_for(lambda: self._waiting or self._ending, self._settings.idle_timeout)
            self._idle -= 1
            if self._waiting:
                return self._waiting.popleft()
            self._serving -= 1
            return None

    def _run(self, job: _Job, worker: Worker | None) -> Worker | None:
        """Run a call with its retries. Returns the worker that is left for the next call."""
        retries = self._settings.retries
        for attempt in range(retries.max_retries + 1):
            if job.is_over.wait(retries.delay(attempt - 1) if attempt else 0):
                return worker
            if worker is not None and not worker.is_running:
                self._stop(worker, True)
                worker = None
            try:
                worker = worker or self._start()
                outcome = self._attempt(job, worker)
            except Exception as error:
                outcome = Outcome.of_error(error.with_traceback(None))
                is_usable = False
            else:
                is_usable = not worker.was_killed
            if worker is not None and not is_usable:
                self._stop(worker, False)
                worker = None
            if outcome.traceback is None:
                break
        _resolve(job, outcome)
        return worker

    def _attempt(self, job: _Job, worker: Worker) -> Outcome:
        with self._changed:
            job.worker = worker
            if job.is_over.is_set():
                worker.kill()
        try:
            return worker.call(job.arguments)
        finally:
            with self._changed:
                job.worker = None


def _resolve(job: _Job, outcome: Outcome) -> None:
    with contextlib.suppress(InvalidStateError):
        job.future.set_result(outcome)
