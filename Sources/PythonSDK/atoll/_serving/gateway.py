"""A web endpoint's listening socket, in the app's process.

Each connection becomes a call, and its descriptor goes to the worker that runs the call. So requests start, share and time out workers
as other calls do, and their bytes pass through this process only for a single-use worker.
"""

import contextlib
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, wait
from http import HTTPStatus

from .._runtime import generators, spawned
from .._runtime.definition import Definition
from .._runtime.protocol import Outcome, WebConnection
from ..exception import Error, ExecutionError, FunctionTimeoutError
from .held_response import holding

# Further connections wait in the listen queue.
_CONNECTIONS_MAX = 512
# Browsers open connections that they may never use.
_FIRST_BYTE_TIMEOUT_S = 30
# A client has its response just before the worker is free. Its next request should wait for that worker, not start another.
_REUSE_WAIT_S = 0.25
_DRAIN_TIMEOUT_S = 2


class Gateway:
    """Port 0 selects a free port."""

    def __init__(self, function: Definition, port: int, submit: Callable[[WebConnection], Future[Outcome]]) -> None:
        self._function = function
        self._submit = submit
        try:
            self._listener = socket.create_server(("127.0.0.1", port), backlog=_CONNECTIONS_MAX)
        except (OSError, OverflowError) as error:
            raise ExecutionError(f"cannot serve {function.name} on port {port}: {error}; choose another with --port") from None
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        self._closed = threading.Event()
        self._slots = threading.Semaphore(_CONNECTIONS_MAX)
        self._calls: set[Future[Outcome]] = set()
        threading.Thread(target=self._accept, name="atoll-gateway", daemon=True).start()

    def close(self) -> None:
        self._closed.set()
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with self._listener:
            while not self._closed.is_set():
                if not self._slots.acquire(timeout=1):
                    continue
                try:
                    client, _ = self._listener.accept()
                except OSError:
                    # The listener was shut down, or the process is out of descriptors.
                    self._slots.release()
                    self._closed.wait(0.1)
                else:
                    threading.Thread(target=self._serve, args=(client,), name="atoll-request", daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        try:
            with client, contextlib.suppress(OSError):
                client.settimeout(_FIRST_BYTE_TIMEOUT_S)
                if not client.recv(1, socket.MSG_PEEK):
                    return
                if refusal := self._function._request_refusal:
                    _finish(client, HTTPStatus.UNAUTHORIZED, refusal)
                elif self._function._is_single_use:
                    self._serve_after_commit(client)
                else:
                    connection = WebConnection(client)
                    # The function's timeout bounds this call and each one before it.
                    status = self._status(self._call(connection).result())
                    _finish(client, None if connection.has_response else status)
        finally:
            self._slots.release()

    def _serve_after_commit(self, client: socket.socket) -> None:
        with holding(client) as (response, relay):
            call = self._call(WebConnection(relay))
            generators.end_with(call, relay)
            is_whole, outcome = response.receive(), call.result()
            status = self._status(outcome)
            if is_whole and outcome.traceback is None:
                response.release()
            elif response.has_begun:
                return response.abort()
        _finish(client, None if response.has_begun else status)

    def _call(self, connection: WebConnection) -> Future[Outcome]:
        running = [call for call in self._calls.copy() if not call.done()]
        if running and len(running) % self._function._max_inputs == 0:
            wait(running, _REUSE_WAIT_S, FIRST_COMPLETED)
        try:
            call = self._submit(connection)
        except Error as error:
            return spawned.failed(error)
        self._calls.add(call)
        call.add_done_callback(self._calls.discard)
        return call

    def _status(self, outcome: Outcome) -> HTTPStatus:
        if self._closed.is_set():
            return HTTPStatus.SERVICE_UNAVAILABLE
        outcome.report(f"a request to {self._function.name}")
        try:
            outcome.unwrap()
        except Exception as error:
            return HTTPStatus.GATEWAY_TIMEOUT if isinstance(error, FunctionTimeoutError) else HTTPStatus.INTERNAL_SERVER_ERROR
        return HTTPStatus.BAD_GATEWAY


def _finish(client: socket.socket, status: HTTPStatus | None, reason: str = "see the app's output") -> None:
    client.settimeout(_DRAIN_TIMEOUT_S)
    if status is not None:
        body = f"{status.phrase}; {reason}\n"
        head = f"HTTP/1.1 {status.value} {status.phrase}\r\nContent-Type: text/plain\r\nContent-Length: {len(body)}\r\nConnection: close"
        client.sendall(f"{head}\r\n\r\n{body}".encode())
    client.shutdown(socket.SHUT_WR)
    # Closing with unread input would reset the connection, and the client could lose the response.
    deadline = time.monotonic() + _DRAIN_TIMEOUT_S
    while client.recv(1 << 16) and time.monotonic() < deadline:
        pass
