"""Lists and undeletes the file systems in the trash. Names and ids are already validated."""

import contextlib

from ..exception import InvalidError, NotFoundError
from ..records import DeletedFileSystem
from . import catalog, decode, outcomes
from .transport import JSON, Request, Transport


def listing(transport: Transport, kind: catalog.Kind, environment: str) -> list[DeletedFileSystem]:
    """Most recently deleted first."""
    return _query(transport, "list deleted file systems", {"kind": kind, "environment": environment})


def find_id(transport: Transport, kind: catalog.Kind, name: str, environment: str) -> str:
    """Raises unless exactly one deleted file system has the name."""
    subject = f"undelete {catalog.CLASS_NAMES[kind]} {name!r}"
    found = _query(transport, subject, {"kind": kind, "environment": environment, "name": name})
    if len(found) > 1:
        ids = ", ".join(f"{each.object_id} (deleted {each.deleted_at:%Y-%m-%d %H:%M:%S} UTC by {each.deleted_by})" for each in found)
        raise InvalidError(f"cannot {subject}: {len(found)} deleted file systems have this name; pass one of their ids: {ids}")
    return found[0].object_id


def undelete(transport: Transport, id: str, new_name: str | None, subject: str) -> catalog.Record:
    request = Request("POST", f"/trash/{id}/undelete", subject, json={} if new_name is None else {"name": new_name})

    def read_if_set() -> catalog.Record | None:
        with contextlib.suppress(NotFoundError):
            record = catalog.by_id(transport, id)
            return record if new_name in (None, record.name) else None
        return None

    return outcomes.set_value(transport, request, lambda node: catalog.Record.decode(transport.send(node, request)), read_if_set)


def _query(transport: Transport, subject: str, query: JSON) -> list[DeletedFileSystem]:
    rows = transport.call(Request("GET", "/trash", subject, query=query))["filesystems"]
    return [decode.deleted_file_system(row) for row in rows]
