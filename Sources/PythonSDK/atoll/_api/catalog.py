"""Creates, finds, lists, renames and deletes file systems."""

import contextlib
import os
import uuid
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, TypeAlias

from ..exception import InvalidError, NotFoundError
from . import decode, errors, outcomes
from .transport import JSON, Request, Transport

Kind: TypeAlias = Literal["nfs", "volume"]

CLASS_NAMES: dict[Kind, str] = {"nfs": "NetworkFileSystem", "volume": "Volume"}
ID_PREFIXES: dict[Kind, str] = {"nfs": "sv-", "volume": "vo-"}
_PAGE = 100


@dataclass(frozen=True)
class Record:
    """A file system in the catalog. `region` is its primary or home region."""

    id: str
    kind: Kind
    name: str | None
    region: str
    version: int | None
    created_at: datetime
    created_by: str
    # As last read. They can change, so they are no part of a record's identity.
    replicate_to: tuple[str, ...] = field(default=(), compare=False)
    on_demand: tuple[str, ...] = field(default=(), compare=False)

    @property
    def restricted_to(self) -> tuple[str, ...]:
        """The regions whose nodes serve it. Empty if all do."""
        return self.replicate_to + self.on_demand if self.replicate_to else ()

    @property
    def label(self) -> str:
        return f"{CLASS_NAMES[self.kind]} {self.name or self.id!r}"

    @staticmethod
    def decode(value: JSON) -> "Record":
        created = decode.moment(value["created_at_ns"])
        regions = tuple(value.get("replicate_to", ())), tuple(value.get("on_demand", ()))
        return Record(
            value["id"], value["kind"], value["name"], value["region"], value.get("version"), created, value["created_by"], *regions
        )


def idempotency_key() -> dict[str, str]:
    """A header that lets any node recognise the repetitions of one request."""
    return {"idempotency-key": uuid.uuid4().hex}


def by_name(transport: Transport, kind: Kind | None, name: str, environment: str, *, fresh: bool = True) -> Record:
    """Without `fresh`, a node queries the catalog's leader only for an unknown name. Renames and deletions wait for reachable nodes."""
    what = "file system" if kind is None else CLASS_NAMES[kind]
    request = Request("GET", "/filesystems", f"find {what} {name!r}", query={"name": name, "environment": environment, "fresh": fresh})
    try:
        record = Record.decode(transport.call(request)["filesystems"][0])
    except errors.MissingEnvironmentError:
        raise
    except NotFoundError:
        raise NotFoundError(f"{what} {name!r} not found in environment {environment!r}") from None
    if kind is not None and record.kind != kind:
        actual = CLASS_NAMES[record.kind]
        advice = f"use {actual}.from_name({name!r}), or another name"
        raise InvalidError(f"{name!r} already exists as a {actual}, so it cannot be used as a {what}; {advice}")
    return record


def by_id(transport: Transport, id: str) -> Record:
    try:
        return Record.decode(transport.call(Request("GET", f"/filesystems/{id}", f"find {id}")))
    except errors.InvalidIdError:
        raise NotFoundError(f"cannot find {id}: no file system has this id") from None


def create(transport: Transport, kind: Kind, fields: JSON) -> Record:
    """The root directory belongs to this user, who could not write in a mount otherwise."""
    body = {"kind": kind, "root_owner": os.geteuid(), "root_group": os.getegid(), **fields}
    region = transport.nodes.region
    if region is not None and region in (fields.get("replicate_to") or [region]) and region not in fields.get("on_demand", ()):
        # Otherwise it would live wherever the request has failed over to.
        body.setdefault("region", region)
    subject = f"create {CLASS_NAMES[kind]} {fields['name']!r}" if "name" in fields else f"create an ephemeral {CLASS_NAMES[kind]}"
    return Record.decode(transport.call(Request("POST", "/filesystems", subject, json=body, headers=idempotency_key())))


def listing(transport: Transport, kind: Kind | None, environment: str, created_before_ns: int | None = None) -> Iterator[Record]:
    """Named file systems, newest first."""
    query: JSON = {"kind": kind, "environment": environment, "created_before_ns": created_before_ns, "limit": _PAGE, "fresh": True}
    while True:
        page = transport.call(Request("GET", "/filesystems", "list file systems", query=query))
        yield from (Record.decode(value) for value in page["filesystems"] if value["name"] is not None)
        if not page["next_cursor"]:
            return
        query = {**query, "cursor": page["next_cursor"], "fresh": None}


def rename(transport: Transport, record: Record, name: str, environment: str) -> None:
    request = Request("PATCH", f"/filesystems/{record.id}", f"rename {record.label}", json={"name": name})

    def read_if_set() -> JSON | None:
        query: JSON = {"name": name, "environment": environment, "fresh": True}
        with contextlib.suppress(NotFoundError):
            found: JSON = transport.call(Request("GET", "/filesystems", request.subject, query=query))["filesystems"][0]
            return found if found["id"] == record.id else None
        return None

    outcomes.set_value(transport, request, lambda node: transport.send(node, request), read_if_set)


def delete(transport: Transport, record: Record) -> None:
    transport.delete(f"/filesystems/{record.id}", f"delete {record.label}")
