"""The spawned calls of a running app, for `FunctionCall.from_id`."""

import collections
import threading
from concurrent.futures import Future

from ..exception import OutputExpiredError
from .protocol import Outcome

_RESULTS_MAX = 10_000
_RESULT_BYTES_MAX = 256 << 20


class SpawnedCalls:
    """Keeps every unfinished call, and the newest results."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._calls: dict[str, Future[Outcome]] = {}
        self._finished: collections.deque[tuple[str, int]] = collections.deque()
        self._bytes = 0

    def add(self, id: str, call: Future[Outcome]) -> None:
        self._calls[id] = call
        call.add_done_callback(lambda done: self._retain(id, done))

    def find(self, id: str) -> Future[Outcome]:
        expired = OutputExpiredError(f"unknown call {id!r}: it belongs to another run of the app, or newer results have replaced it")
        return self._calls.get(id) or failed(expired)

    def _retain(self, id: str, done: Future[Outcome]) -> None:
        # The callbacks of the original refer to the call's arguments.
        kept: Future[Outcome] = Future()
        kept.set_result(Outcome.of_cancellation() if done.cancelled() else done.result())
        size = len(kept.result().value)
        with self._lock:
            self._calls[id] = kept
            self._finished.append((id, size))
            self._bytes += size
            while len(self._finished) > _RESULTS_MAX or (self._bytes > _RESULT_BYTES_MAX and len(self._finished) > 1):
                oldest, freed = self._finished.popleft()
                self._bytes -= freed
                del self._calls[oldest]


def failed(error: Exception) -> Future[Outcome]:
    call: Future[Outcome] = Future()
    call.set_result(Outcome.of_error(error.with_traceback(None)))
    return call
