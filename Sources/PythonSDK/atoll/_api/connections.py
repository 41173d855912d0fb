"""The HTTP connections of one transport in one process."""

import collections
import contextlib
from collections.abc import Iterator

import httpx

from . import tls

_IDLE_MAX = 64


class Connections:
    """Gives each request a client for its sole use. A request never waits for another, so connections cannot be part of a deadlock.

    Their number is bounded by the callers' threads and by the limit in `downloads`.
    """

    def __init__(self, token: str, ca_file: str | None) -> None:
        self._headers = {"authorization": f"Bearer {token}"}
        self._trust = tls.Trust(ca_file)
        self._idle: collections.deque[httpx.Client] = collections.deque()

    @contextlib.contextmanager
    def take(self, is_secure: bool, learned_ca: str | None) -> Iterator[httpx.Client]:
        if is_secure:
            self._trust.load(learned_ca)
        try:
            client = self._idle.pop()
        except IndexError:
            limits = httpx.Limits(max_keepalive_connections=2, keepalive_expiry=30)
            # Like the command line, the SDK ignores proxy variables: a proxy would see the token.
            client = httpx.Client(headers=self._headers, limits=limits, trust_env=False, verify=self._trust.context)
        try:
            yield client
        finally:
            if len(self._idle) < _IDLE_MAX:
                self._idle.append(client)
            else:
                client.close()
