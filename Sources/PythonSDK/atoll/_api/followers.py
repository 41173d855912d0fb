"""The mounts that follow a volume, and waiting until they have moved."""

import time
from collections.abc import Callable

from ..exception import InvalidError, TimeoutError
from ..records import Follower, Followers
from . import catalog
from .transport import JSON, Request, Transport

_POLL_SECONDS = 5.0
_NAMED_MAX = 20


def listing(transport: Transport, record: catalog.Record, tag: str | None, version: int | None = None, wait_ms: int | None = None) -> JSON:
    query: dict[str, str | int | None] = {"tag": tag, "version": version, "wait_ms": wait_ms}
    return transport.call(Request("GET", f"/filesystems/{record.id}/followers", f"list the followers of {record.label}", query=query))


def decode(reply: JSON) -> Followers:
    found = tuple(Follower(row["name"], row["region"], row["tag"], row["version"]) for row in reply["followers"])
    return Followers(found, tuple(reply["unknown_regions"]))


def check_wait(wait: str | None, timeout: float) -> None:
    if wait not in (None, "followers"):
        raise InvalidError(f"invalid wait {wait!r}: expected None or 'followers'")
    if not (isinstance(timeout, (int, float)) and timeout >= 0):
        raise InvalidError(f"invalid timeout {timeout!r}: expected a number of seconds")


def wait_until_moved(tag: str, version: int, timeout: float, ask: Callable[[int], JSON]) -> None:
    """`ask` lists the tag's followers, and may wait for the given number of milliseconds."""
    deadline = time.monotonic() + timeout
    while True:
        reply = ask(int(1000 * min(_POLL_SECONDS, max(0, deadline - time.monotonic()))))
        found = decode(reply)
        late = [
            _position(each, version)
            for each, row in zip(found.followers, reply["followers"], strict=True)
            if each.version != version or row["moving"]
        ]
        causes = late[:_NAMED_MAX] + [f"the followers in {region} are unknown" for region in found.unknown_regions]
        if not causes:
            return
        if time.monotonic() >= deadline:
            more = f"; {len(late) - _NAMED_MAX} more have not moved" if len(late) > _NAMED_MAX else ""
            raise TimeoutError(f"tag {tag!r} was moved to version {version}, but {'; '.join(causes)}{more}")


def _position(follower: Follower, wanted: int) -> str:
    state = "has not seen the move" if follower.version == wanted else f"is on version {follower.version}"
    return f"{follower.name} in {follower.region} {state}"
