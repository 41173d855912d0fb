"""A volume's tags. Names are already validated."""

import contextlib
import getpass
import socket

from ..exception import ConflictError, NotFoundError, TimeoutError
from ..records import TagMove
from . import catalog, decode, errors
from .transport import TRANSIENT, Request, Transport


def listing(transport: Transport, record: catalog.Record, *, stale: bool) -> dict[str, int]:
    request = Request("GET", f"/filesystems/{record.id}/tags", f"list the tags of {record.label}", query={"stale": stale or None})
    return {tag["name"]: tag["version"] for tag in transport.call(request)["tags"]}


def resolve(transport: Transport, record: catalog.Record, version: int | str, *, stale: bool = False) -> int:
    """The number that a tag names now. A number is returned as it is."""
    if isinstance(version, int):
        return version
    request = Request("GET", _url(record, version), f"find tag {version!r} of {record.label}", query={"stale": stale or None})
    return int(transport.call(request)["version"])


def move(transport: Transport, record: catalog.Record, name: str, version: int | None, if_version: int | None) -> int:
    fields = {key: value for key, value in (("version", version), ("if_version", if_version)) if value is not None}
    request = Request("PUT", _url(record, name), f"set tag {name!r} of {record.label}", query={"client": _client()}, json=fields)
    may_be_done = False

    def attempt(node: str) -> int:
        nonlocal may_be_done
        try:
            return int(transport.send(node, request)["version"])
        except TRANSIENT as error:
            may_be_done = may_be_done or not isinstance(error, errors.NotSentError)
            raise

    try:
        return transport.retrying(attempt)
    except ConflictError:
        if not may_be_done:
            raise
    # The condition may have failed only because an attempt whose response was lost had moved the tag.
    if version is not None and listing(transport, record, stale=False).get(name) == version:
        return version
    raise TimeoutError(f"cannot {request.subject}: a response was lost and the tag has moved; the outcome is unknown, so check tags()")


def history(transport: Transport, record: catalog.Record, name: str | None) -> list[TagMove]:
    request = Request("GET", f"/filesystems/{record.id}/tag-history", f"read the tag history of {record.label}", query={"tag": name})
    return [
        TagMove(row["name"], row["from"], row["to"], decode.moment(row["time_ns"]), row["token"], row["client"])
        for row in transport.call(request)["moves"]
    ]


def roll_back(transport: Transport, record: catalog.Record, name: str, if_version: int | None) -> int:
    """A conditional move, because a repeated rollback would undo the first."""
    moves = history(transport, record, name)
    if not moves or moves[0].to_version is None or moves[0].from_version is None:
        current = resolve(transport, record, name)
        raise NotFoundError(f"cannot roll back tag {name!r} of {record.label}: it has no recorded version before {current}")
    if if_version not in (None, moves[0].to_version):
        raise ConflictError(f"cannot roll back tag {name!r} of {record.label}: it is on version {moves[0].to_version}, not {if_version}")
    return move(transport, record, name, moves[0].from_version, moves[0].to_version)


def delete(transport: Transport, record: catalog.Record, name: str) -> None:
    transport.delete(_url(record, name), f"delete tag {name!r} of {record.label}", {"client": _client()})


def _client() -> str:
    # A container's user may have no name.
    with contextlib.suppress(KeyError, OSError):
        return f"{getpass.getuser()}@{socket.gethostname()}"
    return socket.gethostname()


def _url(record: catalog.Record, name: str) -> str:
    return f"/filesystems/{record.id}/tags/{name}"
