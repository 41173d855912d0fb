"""Chooses the region of each new worker."""

import collections
import threading
from collections.abc import Iterable

from .._api.catalog import Record
from ..client import Client
from ..exception import InvalidError, ServiceError


class Regions:
    """Takes the allowed regions in turn, and skips those with no live node."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._all = client.regions
        self._turns: collections.Counter[tuple[str, ...]] = collections.Counter()
        self._lock = threading.Lock()

    def matching(self, patterns: tuple[str, ...], mounted: Iterable[Record] = ()) -> list[str]:
        """A pattern is a region or a broader name: "us" and "us-east" match us-east-1. No pattern allows every region.

        Regions in which a `mounted` volume is not available are left out.
        """
        allowed: list[str] = []
        for pattern in patterns:
            found = [pattern] if pattern in self._all else [region for region in self._all if region.startswith(f"{pattern}-")]
            if not found:
                raise InvalidError(f"unknown region {pattern!r}; the cluster has {', '.join(self._all)}")
            allowed += found
        allowed = list(dict.fromkeys(allowed)) or self._all
        for record in mounted:
            remaining = [region for region in allowed if not record.restricted_to or region in record.restricted_to]
            if record.restricted_to and not remaining:
                raise InvalidError(
                    f"cannot run in {', '.join(allowed)}: {record.label} is restricted to {', '.join(record.restricted_to)}; "
                    "change the function's region or its volumes"
                )
            allowed = remaining
        return allowed

    def choose(self, patterns: tuple[str, ...], mounted: Iterable[Record] = ()) -> str:
        allowed = self.matching(patterns, mounted)
        alive = {member.region for member in self._client._transport.members() if member.is_alive}
        # A region that is cut off looks dead from here, but its own nodes still serve it.
        candidates = [region for region in allowed if region in alive] or (allowed if patterns else [])
        if not candidates:
            raise ServiceError("no region has a live node; see `atoll status`")
        key = tuple(allowed)
        with self._lock:
            self._turns[key] += 1
            return candidates[(self._turns[key] - 1) % len(candidates)]
