"""A worker's side of the channel. Calls that a function makes go to the app's process, which owns all workers."""

import contextlib
import itertools
import queue
import threading
from concurrent.futures import Future, InvalidStateError

from .. import _fork
from .definition import Definition
from .pickling import dumps
from .protocol import Cancel, Channel, Outcome, Reply, Settings, Setup, Stop, Submit


class ParentLink:
    def __init__(self, channel: Channel) -> None:
        self._owner = _fork.Owner("a running app", "use threads, map() or spawn()")
        self.channel = channel
        self.setup: Setup | None = None
        # Holds one message at most: the parent waits for each call's outcome.
        self.inbox: queue.SimpleQueue[object] = queue.SimpleQueue()
        self._numbers = itertools.count()
        self._pending: dict[int, Future[Outcome]] = {}
        self._announced: set[Settings] = set()
        self._lock = threading.Lock()
        threading.Thread(target=self._receive, name="atoll-parent", daemon=True).start()

    def bind(self, function: Definition) -> None:
        """Importing a module creates new handles. They must mean the file systems that the app resolved, anonymous ones above all."""
        if self.setup is None:
            return
        for path, record in self.setup.records.get(function._tag, {}).items():
            if (handle := function._options.mounts.get(path)) is not None and not handle.is_hydrated:
                handle._binding.adopt(record, handle._binding.client or self.setup.client)

    def submit(self, function: Definition, arguments: bytes) -> Future[Outcome]:
        self._owner.check()
        settings = function._settings()
        future: Future[Outcome] = Future()
        with self._lock:
            pickled = None
            if settings not in self._announced:
                function._prepare_mounts()
                pickled = dumps(function, f"function {settings.name}")
                self._announced.add(settings)
            number = next(self._numbers)
            self._pending[number] = future
            self.channel.send(Submit(number, settings, pickled, arguments))
        future.add_done_callback(lambda done: self.channel.send(Cancel(number)) if done.cancelled() else None)
        return future

    def _receive(self) -> None:
        while (message := self.channel.receive()) is not None:
            if isinstance(message, Reply):
                with contextlib.suppress(InvalidStateError):
                    self._pending.pop(message.number).set_result(message.outcome)
            else:
                self.inbox.put(message)
        self.inbox.put(Stop())


# Set in a worker.
current: ParentLink | None = None
