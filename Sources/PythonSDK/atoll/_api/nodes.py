"""Chooses the node that gets the next request."""

import time
from collections.abc import Collection, Iterable
from dataclasses import dataclass

from .. import _fork
from ..exception import ServiceError

_PENALTY_S = 60


@dataclass(frozen=True)
class Node:
    """An HTTP address. The region of an endpoint that the user named is unknown."""

    address: str
    region: str | None


@dataclass(frozen=True)
class Member:
    """A node as gossip reports it."""

    address: str
    region: str
    is_alive: bool


class Nodes:
    """Prefers the client's region, then the order in which nodes became known. A node that failed is avoided for a minute."""

    def __init__(self, seeds: Iterable[Node], region: str | None, authorities: str | None = None) -> None:
        self._nodes = {node.address: node for node in seeds}
        self._failed_at: dict[str, float] = {}
        # Listed endpoints that were not ready. They stay last until they are known to be back: a retired node never is.
        self._skipped: set[str] = set()
        self._lock = _fork.lock()
        self.region = region
        self.learned_at: float | None = None
        # The cluster's CA in PEM format, for a client that was given a plain address.
        self.authorities = authorities
        self._home = region or next(iter(self._nodes.values())).region

    @property
    def home(self) -> str | None:
        """The client's region: the chosen one, or else that of the first node, once it is known."""
        return self._home

    def known(self) -> tuple[Node, ...]:
        with self._lock.get():
            return tuple(sorted(self._nodes.values(), key=lambda node: node.address in self._skipped))

    def unprobed(self) -> list[str]:
        """The endpoints to choose from, if the user gave several and no node has answered yet."""
        with self._lock.get():
            is_open = self.learned_at is None and len(self._nodes) > 1 and all(node.region is None for node in self._nodes.values())
            return list(self._nodes) if is_open else []

    def chose(self, address: str) -> None:
        """Records that the endpoints before `address` are not ready."""
        with self._lock.get():
            listed = list(self._nodes)
            self._skipped = set(listed[: listed.index(address)])
            self._failed_at.update(dict.fromkeys(self._skipped, time.monotonic()))

    def best(self, regions: Collection[str | None] | None = None) -> str:
        """With `regions`, only their nodes are candidates. None among them is the client's own region."""
        horizon = time.monotonic() - _PENALTY_S
        with self._lock.get():
            candidates = list(self._nodes.values())
            if regions is not None:
                allowed = {region or self._home for region in regions}
                candidates = [node for node in candidates if (node.region or self._home) in allowed]
                if not candidates:
                    raise ServiceError(f"no node of {', '.join(sorted(map(str, allowed)))} is known; see `atoll status`")
            return min(
                candidates,
                key=lambda node: (
                    max(self._failed_at.get(node.address, horizon), horizon),
                    node.address in self._skipped,
                    self._is_remote(node),
                ),
            ).address

    def best_region(self) -> str | None:
        return self._nodes[self.best()].region

    def failed(self, address: str) -> None:
        with self._lock.get():
            self._failed_at[address] = time.monotonic()

    def unreachable(self, address: str) -> None:
        """Behind a load balancer, no node's own address may be reachable. The balancer is tried again before the next of them."""
        with self._lock.get():
            given = [node.address for node in self._nodes.values() if node.region is None and node.address not in self._skipped]
            # Several dead endpoints would clear each other's failures forever.
            if len(given) == 1 and given[0] != address:
                self._failed_at.pop(given[0], None)

    def succeeded(self, address: str) -> None:
        with self._lock.get():
            self._failed_at.pop(address, None)
            self._skipped.discard(address)

    def learn(self, members: Iterable[Member], answering_region: str | None) -> None:
        with self._lock.get():
            self._home = self._home or answering_region
            self.learned_at = time.monotonic()
            for member in members:
                self._nodes[member.address] = Node(member.address, member.region)
                if member.is_alive:
                    self._skipped.discard(member.address)
                else:
                    self._failed_at[member.address] = time.monotonic()

    def _is_remote(self, node: Node) -> bool:
        if node.region is None:
            return self.region is not None
        return node.region != self._home
