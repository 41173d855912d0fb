"""Chooses the region of each new worker."""

import collections
import threading

from ..client import Client
from ..exception import InvalidError, ServiceError


class Regions:
    """Takes the allowed regions in turn, and skips those with no live node."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._all = client.regions
        self._turns: collections.Counter[tuple[str, ...]] = collections.Counter()
        self._lock = threading.Lock()

    def matching(self, patterns: tuple[str, ...]) -> list[str]:
        """A pattern is a region or a broader name: "us" and "us-east" match us-east-1. No pattern allows every region."""
        allowed: list[str] = []
        for pattern in patterns:
            found = [pattern] if pattern in self._all else [region for region in self._all if region.startswith(f"{pattern}-")]
            if not found:
                raise InvalidError(f"unknown region {pattern!r}; the cluster has {', '.join(self._all)}")
            allowed += found
        return list(dict.fromkeys(allowed)) or self._all

    def choose(self, patterns: tuple[str, ...]) -> str:
        allowed = self.matching(patterns)
        alive = {member.region for member in self._client._transport.members() if member.is_alive}
        # A region that is cut off looks dead from here, but its own nodes still serve it.
        candidates = [region for region in allowed if region in alive] or (allowed if patterns else [])
        if not candidates:
            raise ServiceError("no region has a live node; see `atoll status`")
        with self._lock:
            self._turns[patterns] += 1
            return candidates[(self._turns[patterns] - 1) % len(candidates)]
