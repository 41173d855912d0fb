"""A volume's tags. Names are already validated."""

from ..exception import ConflictError, TimeoutError
from . import catalog, errors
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
    request = Request("PUT", _url(record, name), f"set tag {name!r} of {record.label}", json=fields)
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


def delete(transport: Transport, record: catalog.Record, name: str) -> None:
    transport.delete(_url(record, name), f"delete tag {name!r} of {record.label}")


def _url(record: catalog.Record, name: str) -> str:
    return f"/filesystems/{record.id}/tags/{name}"
