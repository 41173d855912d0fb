"""Chooses one of several endpoints, as the command line does. Probes only read, so a change is never sent to two nodes."""

import contextlib
import threading
import time
from collections.abc import Callable, Sequence
from concurrent import futures

import httpx

from ..exception import ServiceError
from . import errors, tls
from .connections import Connections

_TIMEOUT_S = 2
# If the first endpoint is ready within this time, the others get no request.
_HEAD_START_S = 0.15


class _Probe:
    """Runs on a daemon thread, because httpx limits each phase of a request and not its total time."""

    def __init__(self, address: str, connections: Connections) -> None:
        self.address = address
        # The status of /healthz, which comes first: a node without a quorum may take longer for /readyz than a probe waits.
        self.health: int | None = None
        self.failure: Exception = errors.NotSentError(f"no answer within {_TIMEOUT_S} s")
        self._connections = connections
        self._is_ready: futures.Future[bool] = futures.Future()
        self._deadline = time.monotonic() + _TIMEOUT_S
        threading.Thread(target=self._run, name="atoll-probe", daemon=True).start()

    def is_ready(self, within: float = _TIMEOUT_S) -> bool:
        with contextlib.suppress(futures.TimeoutError):
            return self._is_ready.result(max(0, min(within, self._deadline - time.monotonic())))
        return False

    def _run(self) -> None:
        is_secure = self.address.startswith(tls.SCHEME)
        origin = self.address if is_secure else f"http://{self.address}"
        try:
            with self._connections.take(is_secure, None) as http:
                self.health = http.get(f"{origin}/healthz", timeout=_TIMEOUT_S).status_code
                self._is_ready.set_result(self.health == 200 and http.get(f"{origin}/readyz", timeout=_TIMEOUT_S).is_success)
        except httpx.HTTPError as error:
            if not isinstance(error, httpx.TimeoutException):
                self.failure = tls.refusal(error, "connect", self.address) or errors.NotSentError(str(error))
            self._is_ready.set_result(False)
        except Exception as error:
            self._is_ready.set_exception(error)


def choose(addresses: Sequence[str], connections: Connections) -> str:
    """The first endpoint that is ready, or else the first that answers."""
    probes = [_Probe(addresses[0], connections)]
    if probes[0].is_ready(_HEAD_START_S):
        return addresses[0]
    probes += [_Probe(address, connections) for address in addresses[1:]]
    preferences: list[Callable[[_Probe], bool]] = [
        _Probe.is_ready,
        lambda probe: probe.health in (200, 503),
        lambda probe: probe.health is not None,
    ]
    for is_usable in preferences:
        if chosen := next(filter(is_usable, probes), None):
            return chosen.address
    message = "cannot reach the cluster: no endpoint is usable: " + ", ".join(f"{probe.address} ({probe.failure})" for probe in probes)
    if all(isinstance(probe.failure, tls.HandshakeError) for probe in probes):
        raise ServiceError(message)
    raise errors.NotSentError(f"{message}; check the addresses and that the nodes are running")
