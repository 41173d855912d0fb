"""Retries of changes that have no idempotency key: the outcome of one attempt is determined before the next is sent."""

import contextlib
import functools
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

from .. import _threads
from ..exception import ConflictError, NotFoundError
from . import errors
from .transport import TRANSIENT, Request, Retry, Transport

T = TypeVar("T")

_POLL_S = 0.5


@dataclass
class Attempt:
    """A change that may have taken effect. `is_lost` is false if a node reported its failure with status 503."""

    transport: Transport
    subject: str
    started_ns: int
    is_lost: bool = True

    def precedes(self, time_ns: int) -> bool:
        """Whether the attempt may have started before this time of the cluster. The client's wall clock is not used."""
        return self._started_in_cluster_ns <= time_ns

    def unknown(self, reason: str) -> errors.OutcomeUnknownError:
        return errors.outcome_unknown(f"cannot {self.subject}: a response was lost, and {reason}")

    @functools.cached_property
    def _started_in_cluster_ns(self) -> int:
        """A lower bound. A node reports its time when it refuses an expired request."""
        try:
            self.transport.call(Request("GET", "/members", "read a node's clock", headers={"atoll-expiry-ns": "1"}))
        except errors.ExpiredError as refusal:
            return refusal.clock_ns - (time.monotonic_ns() - self.started_ns)
        return 0


def at_most_once(
    transport: Transport,
    request: Request,
    send: Callable[[str], T],
    check: Callable[[Attempt], T | None],
    is_sent: Callable[[], bool] = lambda: True,
) -> T:
    """Call `send` with one node after another. `is_sent` is false if its last call broke off too early to have an effect.

    `check` returns the result if the change has been made, and None if it may be sent again. Otherwise it raises `Attempt.unknown`.
    """
    retry = Retry(transport)
    pending: Attempt | None = None
    try:
        while True:
            node, started_ns, deadline = retry.next_node(), time.monotonic_ns(), 0.0
            try:
                return send(node)
            except (ConflictError, NotFoundError):
                # An earlier attempt may have taken effect after its check.
                if pending and (result := check(pending)) is not None:
                    return result
                raise
            except TRANSIENT as error:
                if not isinstance(error, (errors.NotSentError, errors.RefusedError)) and is_sent():
                    pending = pending or Attempt(transport, request.subject, started_ns, is_lost=False)
                    pending.is_lost |= errors.is_lost(error)
                    if isinstance(error, errors.NoResponseError):
                        deadline = time.monotonic() + request.timeout
                retry.failed(node, error)
            while pending:
                # A node continues with a request until its timeout, even if the connection has broken.
                is_in_flight = time.monotonic() < deadline and _is_running(transport, node)
                if (result := check(pending)) is not None:
                    return result
                if not is_in_flight:
                    break
                _threads.sleep(_POLL_S)
    except TRANSIENT as error:
        raise errors.outcome_unknown(error) if pending else error from None


def set_value(transport: Transport, request: Request, send: Callable[[str], T], read_if_set: Callable[[], T | None]) -> T:
    """For a setting without a history. Its old value does not prove that the attempt failed: another client may have restored it."""

    def check(attempt: Attempt) -> T | None:
        if (result := read_if_set()) is None and attempt.is_lost:
            raise attempt.unknown("the change is not in effect now")
        return result

    return at_most_once(transport, request, send, check)


def _is_running(transport: Transport, node: str) -> bool:
    with contextlib.suppress(*TRANSIENT):
        try:
            transport.send(node, Request("GET", "/members", "reach a node", timeout=2))
        except errors.NotSentError:
            return False
    return True
