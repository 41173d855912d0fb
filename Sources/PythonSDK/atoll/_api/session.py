"""Sessions: several operations on one node, and on a volume one commit for all of them."""

import contextlib
import os
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from .. import _caveats, _threads
from ..exception import AlreadyExistsError, Error, InvalidError, NotFoundError
from ..records import Receipt
from . import catalog, decode, errors
from .transport import CANCEL_ON_STALL, JSON, TRANSIENT, Request, Transport

# How long a node keeps the staged changes of a client that was killed.
_IDLE_LIMIT_MS = 120_000
_REMOVAL_STEPS = 100_000
_REMOVAL_TIMEOUT_S = 120
# The longest that a node allows. A tree of any size is copied in one request.
_COPY_TIMEOUT_S = 600
_MESSAGE_BYTES = 4_000
# Completes "cannot … Volume 'name'".
_VERBS = {
    "close": "write a file in",
    "commit": "commit to",
    "conflicts": "list the conflicts of",
    "copy": "copy within",
    "diff": "compare versions of",
    "extents": "compare a file in",
    "history": "list the versions of",
    "lock": "lock a file in",
    "make_directory": "create a directory in",
    "open": "open a file in",
    "read_files": "compare files in",
    "remove": "remove a path in",
    "rename": "rename a path in",
    "resolve_conflict": "resolve a conflict of",
    "rollback": "roll back",
    "set_attributes": "change a file's attributes in",
    "stat": "look up a path in",
}


@dataclass(frozen=True)
class CommitOptions:
    message: str = ""
    wait: decode.Wait = None
    if_unchanged: bool = False

    def __post_init__(self) -> None:
        decode.wait_text(self.wait)
        if not isinstance(self.message, str) or re.search("[\0\ud800-\udfff]", self.message) or len(self.message.encode()) > _MESSAGE_BYTES:
            raise InvalidError(f"invalid commit message: expected text of at most {_MESSAGE_BYTES:,} bytes")

    def fields(self) -> JSON:
        wait = decode.wait_text(self.wait)
        return {"message": self.message, "if_unchanged": self.if_unchanged, **({} if wait is None else {"wait": wait})}


def timeout_for(size: int | None) -> float:
    """Seconds that a node may take to make this many bytes durable, assuming links of at least 2 MiB/s."""
    return 600 if size is None else min(600, 30 + size / (2 << 20))


@dataclass(frozen=True)
class Session:
    transport: Transport
    record: catalog.Record
    address: str
    id: str
    # Routes each request to the session's node, even through a load balancer.
    headers: dict[str, str]

    def perform(self, operation: str, *, timeout: float = 30, headers: dict[str, str] | None = None, **fields: object) -> JSON:
        """Execute one operation of the API. Fields named `path`, `source` and `target` are paths."""
        body: JSON = {"op": operation}
        paths = {"path": "path", "source": "from", "target": "to"}
        for name, value in fields.items():
            body.update(
                decode.path_field(paths[name], value) if name in paths and isinstance(value, str) else {paths.get(name, name): value}
            )
        path = fields.get("path", fields.get("target"))
        request = Request(
            "POST",
            f"/sessions/{self.id}/operations",
            f"{_VERBS.get(operation, operation)} {self.record.label}",
            path=path if isinstance(path, str) else None,
            json=body,
            headers={**self.headers, **(headers or {})},
            timeout=timeout,
        )
        return self.transport.send(self.address, request)

    def write(self, handle: str, offset: int, block: bytes) -> None:
        query: JSON = {"op": "write", "handle": handle, "offset": offset}
        headers = {**self.headers, "content-type": "application/octet-stream", "content-length": str(len(block))}
        subject = f"write a file in {self.record.label}"
        request = Request("POST", f"/sessions/{self.id}/operations", subject, query=query, headers=headers, timeout=30)
        self.transport.send(self.address, request, [block])

    def make_directories(self, path: str) -> None:
        """A network file system reports "exists" if another client creates a component first, which can happen once for each."""
        for _ in range(path.count("/")):
            with contextlib.suppress(FileExistsError):
                self.perform("make_directory", path=path, parents=True)
                return
        self.perform("make_directory", path=path, parents=True)

    def copy(self, source: str, target: str, *, recursive: bool) -> None:
        self.perform("copy", source=source, target=target, recursive=recursive, timeout=_COPY_TIMEOUT_S)

    def remove(self, path: str, *, recursive: bool) -> None:
        """A node removes a limited number of objects at a time, so a large tree takes several steps."""
        if not recursive:
            self.perform("remove", path=path, recursive=False)
            return
        for _ in range(_REMOVAL_STEPS - 1):
            with contextlib.suppress(errors.TooLargeError):
                self.perform("remove", path=path, recursive=True, timeout=_REMOVAL_TIMEOUT_S)
                return
        self.perform("remove", path=path, recursive=True, timeout=_REMOVAL_TIMEOUT_S)

    def stat(self, path: str, *, follow_links: bool = True) -> JSON | None:
        try:
            attributes: JSON = self.perform("stat", path=path, follow_links=follow_links)["attributes"]
        except (FileNotFoundError, NotADirectoryError):
            return None
        return attributes


@contextlib.contextmanager
def open_session(
    transport: Transport,
    record: catalog.Record,
    address: str,
    *,
    read_only: bool = False,
    succeeds: Session | None = None,
    is_repeatable: bool = False,
) -> Iterator[Session]:
    """A network file system refuses all further changes of the session `succeeds`, including those in flight."""
    options: JSON = {"read_only": read_only, "user_id": os.geteuid(), "group_id": os.getegid(), "idle_limit_ms": _IDLE_LIMIT_MS}
    if succeeds:
        options |= {"succeeds_node": int(succeeds.headers["atoll-node"]), "succeeds_session": succeeds.id}
    options["attribute_cache_ms"] = 0
    url = f"/filesystems/{record.id}/sessions"
    opened = transport.send(address, Request("POST", url, f"open {record.label}", json=options, headers=CANCEL_ON_STALL))
    headers = {"atoll-node": str(opened["node"])}
    if is_repeatable:
        headers |= CANCEL_ON_STALL
    try:
        yield Session(transport, record, address, opened["session"], headers)
    finally:
        # If this fails, the node ends the session once it has been idle.
        with contextlib.suppress(Error), _threads.shielded():
            transport.send(address, Request("DELETE", f"/sessions/{opened['session']}", "close a session", headers=headers, timeout=1))


def transact(
    transport: Transport, record: catalog.Record, stage: Callable[[Session], object], options: CommitOptions, size: int | None = 0
) -> Receipt:
    """Stage changes on a volume and commit them as one version. If the node fails, they are staged again on another.

    All attempts share an idempotency key, so a commit whose response was lost is not made twice.
    """
    key = catalog.idempotency_key()
    may_be_committed = False

    def commit(session: Session) -> JSON:
        return session.perform("commit", timeout=timeout_for(size), headers=key, **options.fields())

    def earlier(address: str) -> JSON | None:
        if not may_be_committed:
            return None
        with open_session(transport, record, address, is_repeatable=True) as session:
            outcome = commit(session)
        return outcome if outcome["replayed"] else None

    def attempt(address: str) -> JSON:
        nonlocal may_be_committed
        if outcome := earlier(address):
            return outcome
        with open_session(transport, record, address, is_repeatable=True) as session:
            try:
                stage(session)
            except (AlreadyExistsError, NotFoundError):
                # The earlier attempt may have been committed just after the check above.
                if outcome := earlier(address):
                    return outcome
                raise
            may_be_committed = True
            return commit(session)

    try:
        receipt = decode.receipt(transport.retrying(attempt))
    except TRANSIENT as error:
        raise errors.outcome_unknown(error) if may_be_committed else error from None
    _caveats.warn_conflicts(record.id, receipt.version, receipt.conflicts)
    return receipt
