"""A volume's tags. Names are already validated."""

import contextlib
import getpass
import re
import secrets
import socket
from dataclasses import replace

from ..exception import ConflictError, NotFoundError
from ..records import TagMove
from . import catalog, decode, outcomes, snapshots
from .transport import JSON, Request, Transport

# A node keeps 160 bytes of `client`, which must include the suffix.
_CLIENT_BYTES = 128
_SUFFIX = re.compile(r"#[0-9a-f]{16}$")


def listing(transport: Transport, record: catalog.Record, *, stale: bool) -> dict[str, int]:
    request = Request("GET", f"/filesystems/{record.id}/tags", f"list the tags of {record.label}", query={"stale": stale or None})
    return {tag["name"]: tag["version"] for tag in transport.call(request)["tags"]}


def resolve(transport: Transport, record: catalog.Record, version: int | str, *, stale: bool = False) -> int:
    """The number that a tag, or a network file system's snapshot, names now. A volume's version number is returned as it is."""
    if record.kind == "nfs":
        return snapshots.resolve(transport, record, version)
    if isinstance(version, int):
        return version
    request = Request("GET", _url(record, version), f"find tag {version!r} of {record.label}", query={"stale": stale or None})
    return int(transport.call(request)["version"])


def move(transport: Transport, record: catalog.Record, name: str, version: int | None, if_version: int | None) -> int:
    fields = {key: value for key, value in (("version", version), ("if_version", if_version)) if value is not None}
    request = Request("PUT", _url(record, name), f"set tag {name!r} of {record.label}", json=fields)
    return int(_change(transport, record, name, request)["version"])


def history(transport: Transport, record: catalog.Record, name: str | None) -> list[TagMove]:
    return [
        TagMove(row["name"], row["from"], row["to"], decode.moment(row["time_ns"]), row["token"], _SUFFIX.sub("", row["client"]))
        for row in _moves(transport, record, name)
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
    _change(transport, record, name, Request("DELETE", _url(record, name), f"delete tag {name!r} of {record.label}"))


def _change(transport: Transport, record: catalog.Record, name: str, request: Request) -> JSON:
    """A random suffix of `client` identifies the change in the tag's history."""
    client = f"{_client().encode(errors='replace')[:_CLIENT_BYTES].decode(errors='ignore')}#{secrets.token_hex(8)}"
    request = replace(request, query={"client": client})

    def check(attempt: outcomes.Attempt) -> JSON | None:
        nonlocal request
        moves = _moves(transport, record, name)
        if own := next((row for row in moves if row["client"] == client), None):
            return {"version": own["to"]}
        # The history omits a change that left the tag as it was, and drops old moves.
        if moves and attempt.precedes(moves[0]["time_ns"]):
            raise attempt.unknown("the tag has moved")
        if moves and moves[0]["to"] is not None and request.json is not None:
            request = replace(request, json={"if_version": moves[0]["to"], **request.json})
        return None

    return outcomes.at_most_once(transport, request, lambda node: transport.send(node, request), check)


def _moves(transport: Transport, record: catalog.Record, name: str | None) -> list[JSON]:
    request = Request("GET", f"/filesystems/{record.id}/tag-history", f"read the tag history of {record.label}", query={"tag": name})
    return list(transport.call(request)["moves"])


def _client() -> str:
    # A container's user may have no name.
    with contextlib.suppress(KeyError, OSError):
        return f"{getpass.getuser()}@{socket.gethostname()}"
    return socket.gethostname()


def _url(record: catalog.Record, name: str) -> str:
    return f"/filesystems/{record.id}/tags/{name}"
