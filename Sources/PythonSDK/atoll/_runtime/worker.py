"""A worker process, seen from the app's process."""

import contextlib
import queue
import re
import selectors
import socket
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import Future

from .. import _program, _python
from .._lifeline import Lifeline
from .._mounts import UNMOUNT_TIMEOUT_S
from ..exception import ExecutionError, FunctionTimeoutError
from . import mount_points
from .output import OutputPipe
from .protocol import Call, Callers, Cancel, Channel, Outcome, Reply, Setup, Started, Stop, Submit

_START_TIMEOUT_S = 120
# For exit handlers and the function's threads.
_EXIT_TIMEOUT_S = 10
_KEPT_STDERR = 8_192
# `stop` returns this failure, so it is not also printed.
_FINAL_COMMIT_FAILURE = re.compile(r"^atoll: commit at the end of the mount.*\n", re.MULTILINE)


class Worker:
    """One thread owns a worker and calls `call` and `stop`. Any thread may `kill` it.

    The worker inherits the descriptors in `held`. `on_submit` runs the calls that the function makes.
    What `atoll run` prints while mounting goes to `on_warning`.
    """

    def __init__(
        self,
        setup: Setup,
        region: str,
        variables: dict[str, str],
        held: list[int],
        on_submit: Callable[[Submit, Callers], Future[Outcome]],
        on_warning: Callable[[str], None],
    ) -> None:
        self.region = region
        self.settings = setup.settings
        self._is_ending = False
        self._callers: Callers = ()
        self._setup: Setup | None = setup
        self._on_submit = on_submit
        self._on_warning = on_warning
        self._events: queue.SimpleQueue[Started | Outcome | None] = queue.SimpleQueue()
        self._nested: dict[int, Future[Outcome]] = {}
        self._stderr = ""
        self._has_started = False
        prefix = mount_points.command_prefix(setup.settings.mount_paths, needs_namespace=bool(setup.settings.buckets))
        if setup.settings.mounts:
            mounts = [f"--mount={source.run_argument(path)}" for path, source in setup.settings.mounts]
            prefix += [_program.find("mount file systems for a function"), "run", f"--region={region}", *mounts, "--"]
        ours, theirs = socket.socketpair()
        self._lifeline = Lifeline()
        with ours, theirs, self._lifeline.handing_over():
            descriptors = [theirs.fileno(), self._lifeline.reader, *held]
            # A session of its own keeps Ctrl-C from reaching it; the app's process ends it.
            self._process = subprocess.Popen(
                prefix + _python.command("atoll._runtime.supervisor", *map(str, descriptors)),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                env=variables,
                pass_fds=descriptors,
                start_new_session=True,
            )
            self._channel = Channel(ours.detach())
        self._reader = threading.Thread(target=self._read, name="atoll-worker-io", daemon=True)
        self._reader.start()

    @property
    def is_usable(self) -> bool:
        return not self._is_ending and self._process.poll() is None

    def call(self, arguments: bytes, callers: Callers) -> Outcome:
        """Raises if the worker failed, and has then stopped it."""
        name = self.settings.name
        if self._setup is not None:
            self._await(_START_TIMEOUT_S, ExecutionError(f"cannot start a worker for {name} in {self.region} within {_START_TIMEOUT_S} s"))
            self._channel.send(self._setup)
            self._setup = None
        self._callers = (*callers, self.settings)
        self._channel.send(Call(arguments))
        timeout = self.settings.timeout
        outcome = self._await(timeout, FunctionTimeoutError(f"function {name} exceeded its timeout of {timeout:g} s"))
        assert isinstance(outcome, Outcome)
        return outcome

    def kill(self) -> None:
        """End the function at once. The mounts still make their final commit."""
        self._is_ending = True
        self._lifeline.cut()

    def stop(self) -> str | None:
        """End the worker and wait for its final commit. Returns the reason if that failed."""
        if not self._is_ending:
            self._channel.send(Stop())
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(_EXIT_TIMEOUT_S)
        self.kill()
        try:
            self._process.wait(UNMOUNT_TIMEOUT_S * max(1, len(self.settings.mounts)))
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
            return "its mounts did not end in time"
        finally:
            self._reader.join(2)
        failed = self._has_started and self.settings.mounts and self._process.returncode not in (0, 128 + 9)
        return self._complaint() if failed else None

    def _await(self, timeout: float, on_timeout: Exception) -> Started | Outcome:
        try:
            event = self._events.get(timeout=timeout)
        except queue.Empty:
            self.kill()
            self.stop()
            raise on_timeout from None
        if event is not None:
            return event
        self.stop()
        if not self._has_started:
            raise ExecutionError(f"cannot start a worker for {self.settings.name} in {self.region}: {_program.complaint(self._stderr)}")
        raise ExecutionError(f"the worker of {self.settings.name} in {self.region} ended during the call: {self._complaint()}")

    def _complaint(self) -> str:
        status = self._process.returncode
        if status == 1 and any(line.startswith("atoll: ") for line in self._stderr.splitlines()):
            return _program.complaint(self._stderr)
        return f"it was killed by signal {-status if status < 0 else status - 128}" if not 0 <= status <= 128 else f"exit status {status}"

    def _read(self) -> None:
        assert self._process.stdout is not None and self._process.stderr is not None
        pipes = [OutputPipe(self._process.stdout, "stdout"), OutputPipe(self._process.stderr, "stderr")]
        try:
            with selectors.DefaultSelector() as selector:
                selector.register(self._channel, selectors.EVENT_READ)
                for pipe in pipes:
                    selector.register(pipe.pipe, selectors.EVENT_READ)
                while self._relay(selector, pipes):
                    pass
        finally:
            self._events.put(None)
            self._channel.close()
            self._process.stdout.close()
            self._process.stderr.close()

    def _relay(self, selector: selectors.BaseSelector, pipes: list[OutputPipe]) -> bool:
        """Handle what is ready. False once the worker has ended."""
        # A process that the function left behind may keep the channel open.
        has_exited = self._process.poll() is not None
        has_message = any(key.fileobj is self._channel for key, _ in selector.select(0 if has_exited else 0.5))
        message = self._channel.receive() if has_message else None
        if has_message and message is None:
            self._is_ending = True
            selector.unregister(self._channel)
        # What a call printed comes before its outcome.
        for pipe in list(pipes):
            if (text := pipe.read()) is None:
                selector.unregister(pipe.pipe)
                pipes.remove(pipe)
                continue
            is_stderr = pipe.pipe is self._process.stderr
            if is_stderr:
                self._stderr = (self._stderr + text)[-_KEPT_STDERR:]
                text = _FINAL_COMMIT_FAILURE.sub("", text)
            if self._has_started or not is_stderr:
                pipe.write(text)
        if message is not None:
            self._handle(message)
        return message is not None or (not has_exited and bool(selector.get_map()))

    def _handle(self, message: object) -> None:
        if isinstance(message, Started):
            self._has_started = True
            self._on_warning(self._stderr)
            self._stderr = ""
        if isinstance(message, (Started, Outcome)):
            self._events.put(message)
        elif isinstance(message, Submit):
            number = message.number
            self._nested[number] = self._on_submit(message, self._callers)
            self._nested[number].add_done_callback(lambda done: self._reply(number, done))
        elif isinstance(message, Cancel) and (future := self._nested.get(message.number)) is not None:
            future.cancel()

    def _reply(self, number: int, done: Future[Outcome]) -> None:
        del self._nested[number]
        self._channel.send(Reply(number, Outcome(b"") if done.cancelled() else done.result()))
