"""A worker's side of the channel. Calls that a function makes go to the app's process, which owns all workers."""

import contextlib
import itertools
import queue
import socket
import threading
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError

from .. import _fork
from ..exception import InvalidError
from .definition import Definition
from .pickling import dumps_function
from .protocol import Call, Cancel, Channel, Find, Outcome, Reply, Settings, Setup, Stop, Submit

_FIND_TIMEOUT_S = 60


class ParentLink:
    def __init__(self, channel: Channel) -> None:
        self._owner = _fork.Owner("a running app", "use threads, map() or spawn()")
        self.channel = channel
        self.setup: Setup | None = None
        self.is_stopping = False
        self.on_stop: Callable[[], None] = lambda: None
        # The parent has at most `max_inputs` calls in flight. None means that it has gone.
        self.inbox: queue.SimpleQueue[object] = queue.SimpleQueue()
        self._numbers = itertools.count()
        self._pending: dict[int, Future[Outcome]] = {}
        self._found: dict[str, Future[Outcome]] = {}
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

    def submit(self, function: Definition, call: Call, id: str | None, sink: socket.socket | None = None) -> Future[Outcome]:
        self._owner.check()
        settings = function._settings()
        with self._lock:
            pickled = None
            if settings not in self._announced:
                function._prepare_mounts()
                pickled = dumps_function(function, f"function {settings.name}")
                self._announced.add(settings)
            number, future = self._expect()
            with sink or contextlib.nullcontext():
                self.channel.send(Submit(number, settings, pickled, call, id, sink.fileno() if sink else None))
        return future

    def find(self, id: str) -> Future[Outcome]:
        """Polling an unfinished call reuses one request."""
        self._owner.check()
        with self._lock:
            if (future := self._found.get(id)) is None:
                (number, future), (receipt, received) = self._expect(), self._expect()
                self._found[id] = future
                future.add_done_callback(lambda done: self._found.pop(id))
                self.channel.send(Find(number, receipt, id))
                received.result(_FIND_TIMEOUT_S)
        return future

    def web_url(self, function: Definition) -> str:
        if self.setup is None or function._endpoint not in self.setup.urls:
            raise InvalidError(f"{function.name} was not served when this worker started; call get_web_url() in the app's process")
        return self.setup.urls[function._endpoint]

    def _expect(self) -> tuple[int, Future[Outcome]]:
        number = next(self._numbers)
        future = self._pending[number] = Future()
        future.add_done_callback(lambda done: self.channel.send(Cancel(number)) if done.cancelled() else None)
        return number, future

    def _receive(self) -> None:
        while (message := self.channel.receive()) is not None:
            if isinstance(message, Reply):
                with contextlib.suppress(InvalidStateError):
                    self._pending.pop(message.number).set_result(message.outcome)
            else:
                if isinstance(message, Stop):
                    self.is_stopping = True
                    self.on_stop()
                self.inbox.put(message)
        self.inbox.put(None)


# Set in a worker.
current: ParentLink | None = None
