"""Listings, downloads, uploads and changes in one file system. Paths are absolute and already validated."""

import contextlib
import hashlib
import os
import posixpath
import re
from collections.abc import Callable, Generator, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import TypeVar
from urllib.parse import quote

import httpx

from .. import _caveats, _threads
from ..exception import ConflictError, ExecutionError, InvalidError
from ..records import Receipt
from . import catalog, decode, errors, outcomes
from .session import CommitOptions, Session, open_session, timeout_for, transact
from .source import Source
from .transport import JSON, TRANSIENT, Request, Retry, Transport

T = TypeVar("T")

# The HTTP client sends a whole body before it reads a refusal, so a larger upload first checks that it may proceed.
_CHECK_FIRST_BYTES = 8 << 20
_PAGE = 1_000


@dataclass
class ReadState:
    """What the first response of a download reported. Further requests with the same state fail if the file has changed."""

    etag: str | None = None
    size: int | None = None

    def accept(self, response: httpx.Response, start: int, end: int | None, subject: str) -> None:
        """Raises unless the response is exactly the requested range of the same content. The HTTP client enforces Content-Length."""
        etag, length = response.headers["etag"], int(response.headers.get("content-length", -1))
        if self.etag not in (None, etag):
            raise ConflictError
        content_range = response.headers.get("content-range", "")
        part = re.fullmatch(r"bytes (\d+)-(\d+)/(\d+)", content_range)
        first, stop, size = (int(part[1]), int(part[2]) + 1, int(part[3])) if part else (0, length, length)
        is_consistent = response.status_code == (206 if part else 200) and 0 <= length == stop - first and self.size in (None, size)
        if not is_consistent or (first, stop) != (start, size if end is None else min(end, size)):
            raise ExecutionError(
                f"cannot {subject}: the response (status {response.status_code}, range {content_range!r}, length {length}) does not match "
                f"the request for bytes {start}-{'' if end is None else end - 1}; check any proxy in front of the cluster"
            )
        self.etag, self.size = etag, size


@dataclass(frozen=True)
class Files:
    """`version` pins reads to a past version of a volume, or to a snapshot of a network file system."""

    transport: Transport
    record: catalog.Record
    version: int | None = None

    def __post_init__(self) -> None:
        # A node elsewhere would refuse an upload only after its bytes had left the volume's regions.
        if self.record.restricted_to and self.transport.regions is None:
            object.__setattr__(self, "transport", self.transport.within(None, *self.record.restricted_to))

    def walk(self, path: str, depth: int | None = None, *, session: Session | None = None) -> Generator[tuple[str, JSON], None, None]:
        """The paths and attributes below a directory, `depth` levels deep. A file, or depth 0, yields the path itself.

        With `session`, the listing includes the changes staged in it.
        """
        cursor = None
        while True:
            query: JSON = {"depth": depth, "version": self.version, "cursor": cursor, "limit": _PAGE, "session": session and session.id}
            request = Request("GET", self._url("tree", path), self._subject("list", path), path, query, session.headers if session else {})
            page = self.transport.send(session.address, request) if session else self.transport.call(request)
            yield from ((decode.path(entry), entry) for entry in page["entries"])
            if not (cursor := page["next_cursor"]):
                return

    def stat(self, path: str) -> JSON | None:
        try:
            return next(self.walk(path, 0))[1]
        except (FileNotFoundError, NotADirectoryError):
            return None

    def read(self, path: str, start: int = 0, end: int | None = None, state: ReadState | None = None) -> Generator[bytes, None, None]:
        """The bytes from `start` up to `end`, which must overlap the file. An interrupted download resumes on another node."""
        state = state or ReadState()
        retry = Retry(self.transport)
        while state.size is None or start < (state.size if end is None else min(end, state.size)):
            headers = {} if state.etag is None else {"if-match": state.etag}
            if start > 0 or end is not None:
                headers["range"] = f"bytes={start}-{'' if end is None else end - 1}"
            subject = self._subject("read", path)
            request = Request("GET", self._url("files", path), subject, path, {"version": self.version}, headers, timeout=20)
            node = retry.next_node()
            try:
                with self.transport.stream(node, request) as response:
                    if "etag" not in response.headers:
                        raise errors.about_path("is_a_directory", path)
                    state.accept(response, start, end, subject)
                    for block in response.iter_raw():
                        retry.reset()
                        start += len(block)
                        yield block
                        _threads.checkpoint()
                return
            except ConflictError:
                raise ConflictError(f"cannot {subject}: it changed while it was being read; read it again") from None
            except TRANSIENT as error:
                retry.failed(node, error)

    def write(
        self, path: str, source: Source, *, force: bool, reach: Callable[[int], None] = lambda position: None, is_private: bool = False
    ) -> int:
        """Store a whole file atomically, and on a volume commit it. Returns its size.

        `is_private` means that no other client knows the path, so that the upload may be repeated without a check.
        """
        self._check_writable()
        is_volume = self.record.kind == "volume"
        if is_volume and not force:
            self.upload([path], lambda session: self.stage(session, path, source, force=False, reach=reach), force=False, size=source.size)
            return int((self.stat(path) or {}).get("size", 0)) if source.size is None else source.size
        if (source.size or 0) > _CHECK_FIRST_BYTES:
            _check_target(path, self.stat(path), force)
        query: JSON = {"user_id": os.geteuid(), "group_id": os.getegid()}
        request = self._put(path, source, force, query, catalog.idempotency_key() if is_volume else {})
        with _reporting_directory(path, self.stat):
            if force and not (is_volume or is_private):
                return self._replace(path, source, request, reach)
            stored = self._retrying(lambda node: self.transport.send(node, request, source.blocks(path, reach)), is_safe=force)
        if stored.get("receipt"):
            receipt = decode.receipt(stored["receipt"])
            _caveats.warn_conflicts(self.record.id, receipt.version, receipt.conflicts)
        return int(stored["bytes"])

    def was_stored(self, path: str, size: int | None, content: Iterable[bytes], attempt: outcomes.Attempt) -> bool:
        """Whether an attempt to replace a file of a network file system took effect. Raises if another change has hidden that."""
        found = nearest = self.stat(path)
        ancestor = path
        while nearest is None and ancestor != "/":
            # A file that was stored and then removed has changed its directory.
            ancestor = posixpath.dirname(ancestor)
            nearest = self.stat(ancestor)
        if nearest is not None and not attempt.precedes(nearest["ctime_ns"]):
            return False
        # The attempt may have landed after the first look.
        found = found or self.stat(path)
        if found is not None and found["type"] == "file" and found["size"] == size:
            with contextlib.suppress(ConflictError, FileNotFoundError):
                if _digest(self.read(path)) == _digest(content):
                    return True
        raise attempt.unknown(f"{ancestor!r} has changed")

    def upload(
        self,
        paths: Iterable[str],
        stage: Callable[[Session], object],
        *,
        force: bool,
        size: int | None,
        options: CommitOptions | None = None,
    ) -> Receipt:
        """Commit the files that `stage` writes to a volume. Without `force`, only one of several concurrent creations succeeds."""
        try:
            return transact(self.transport, self.record, stage, replace(options or CommitOptions(), if_unchanged=not force), size)
        except ConflictError:
            if taken := next((path for path in paths if self.stat(path) is not None), None):
                raise errors.about_path("already_exists", taken) from None
            raise

    def stage(self, session: Session, path: str, source: Source, *, force: bool, reach: Callable[[int], None]) -> None:
        """Write a whole file in a volume's session."""
        if (source.size or 0) > _CHECK_FIRST_BYTES:
            _check_target(path, session.stat(path), force)
        request = self._put(path, source, force, {"session": session.id}, session.headers)
        with _reporting_directory(path, session.stat):
            self.transport.send(session.address, request, source.blocks(path, reach))

    def remove(self, path: str, *, recursive: bool) -> Receipt | None:
        if path == "/":
            raise InvalidError(f"cannot remove the root directory of {self.record.label}; remove its entries, or delete the file system")
        return self._unlink(path, lambda session: session.remove(path, recursive=recursive))

    def rename(self, source: str, target: str) -> Receipt | None:
        return self._unlink(source, lambda session: session.perform("rename", source=source, target=target), target)

    def make_directories(self, path: str) -> Receipt | None:
        return self.change(lambda session: session.make_directories(path), is_idempotent=True)

    def clone(self, name: str, environment: str, regions: JSON) -> catalog.Record:
        fields = {"kind": self.record.kind, "name": name, "environment": environment, "version": self.version, **regions}
        body = {key: value for key, value in fields.items() if value is not None}
        request = Request("POST", f"/filesystems/{self.record.id}/clones", f"clone {self.record.label} as {name!r}", json=body, timeout=600)
        return catalog.Record.decode(self._retrying(lambda node: self.transport.send(node, request), is_safe=False))

    def change(self, action: Callable[[Session], object], *, is_idempotent: bool = False, is_large: bool = False) -> Receipt | None:
        """Run `action` in a session. On a volume it is one commit, made exactly once, with the longest timeout if it `is_large`.

        On a network file system each operation takes effect at once, and `action` is repeated after a failure only if it is idempotent.
        """
        self._check_writable()
        if self.record.kind == "volume":
            return transact(self.transport, self.record, action, CommitOptions(), None if is_large else 0)
        self.in_session(action, is_safe=is_idempotent)
        return None

    def in_session(self, action: Callable[[Session], T], *, is_safe: bool = True, read_only: bool = False) -> T:
        """Run `action` without a commit. Unless it `is_safe` to repeat, only opening the session is retried."""
        previous: Session | None = None

        def attempt(node: str) -> T:
            nonlocal previous
            with open_session(self.transport, self.record, node, read_only=read_only, succeeds=previous, is_repeatable=is_safe) as session:
                if self.record.kind == "nfs" and not read_only:
                    previous = session
                return action(session) if is_safe else once(lambda: action(session), has_begun=True)

        try:
            return self.transport.retrying(attempt)
        except TRANSIENT as error:
            raise errors.outcome_unknown(error) if previous else error from None

    def _replace(self, path: str, source: Source, request: Request, reach: Callable[[int], None]) -> int:
        """Replace a file of a network file system, where requests have no idempotency key."""
        is_sent = False

        def body() -> Iterator[bytes]:
            nonlocal is_sent
            sent = 0
            for block in source.blocks(path, reach):
                sent += len(block)
                is_sent = sent == source.size
                yield block
            is_sent = True

        def send(node: str) -> int:
            nonlocal is_sent
            is_sent = source.size == 0
            return int(self.transport.send(node, request, body())["bytes"])

        def check(attempt: outcomes.Attempt) -> int | None:
            nonlocal request
            if source.size is None:
                raise attempt.unknown("the source cannot seek")
            # Read first, so that it covers every change that the check misses.
            state = ReadState()
            with contextlib.suppress(FileNotFoundError, InvalidError), contextlib.closing(self.read(path, state=state)) as blocks:
                next(blocks, None)
            if self.was_stored(path, source.size, source.blocks(path, lambda position: None), attempt):
                return source.size
            condition = {"if-none-match": "*"} if state.etag is None else {"if-match": state.etag}
            request = replace(request, headers={"content-length": str(source.size), **condition})
            return None

        return outcomes.at_most_once(self.transport, request, send, check, lambda: is_sent)

    def _unlink(self, path: str, action: Callable[[Session], object], target: str | None = None) -> Receipt | None:
        """Run an action that removes `path`, or moves it to `target`. A retry must not hit a new file, so it compares inodes."""
        if self.record.kind == "volume":
            return self.change(action)
        first: JSON = {}
        lost = f"cannot {self._subject('rename' if target else 'remove', path)}: a response was lost, and it has changed"

        def guarded(session: Session) -> None:
            found = session.stat(path, follow_links=False)
            if not first:
                if found is None:
                    raise errors.about_path("not_found", path)
                first.update(found)
            elif found is None or found["inode"] != first["inode"]:
                if target and (session.stat(target, follow_links=False) or {}).get("inode") != first["inode"]:
                    raise errors.outcome_unknown(lost)
                return
            elif found["ctime_ns"] != first["ctime_ns"] and (target or found["type"] != "dir"):
                # Another client may have given the file its name back. A directory changes when its removal is interrupted.
                raise errors.outcome_unknown(lost)
            action(session)

        return self.change(guarded, is_idempotent=True)

    def _retrying(self, attempt: Callable[[str], T], *, is_safe: bool) -> T:
        return self.transport.retrying(attempt if is_safe else lambda node: once(lambda: attempt(node), has_begun=False), is_change=True)

    def _put(self, path: str, source: Source, force: bool, query: JSON, headers: dict[str, str]) -> Request:
        length = {} if source.size is None else {"content-length": str(source.size)}
        query = {**query, "force": force, "permissions": source.mode}
        subject = self._subject("write", path)
        return Request("PUT", self._url("files", path), subject, path, query, {**headers, **length}, timeout=timeout_for(source.size))

    def _check_writable(self) -> None:
        if self.version is not None:
            raise InvalidError(f"version {self.version} of {self.record.label} cannot be changed")

    def _url(self, route: str, path: str) -> str:
        return f"/filesystems/{self.record.id}/{route}{quote(path, errors='surrogateescape')}"

    def _subject(self, verb: str, path: str) -> str:
        return f"{verb} {path!r} in {self.record.label}"


def once(action: Callable[[], T], *, has_begun: bool) -> T:
    """Keeps `Files` from retrying an action that may have had an effect."""
    try:
        return action()
    except TRANSIENT as error:
        if isinstance(error, errors.NotSentError) and not has_begun:
            raise
        raise errors.outcome_unknown(error) from None


def _digest(blocks: Iterable[bytes]) -> bytes:
    digest = hashlib.sha256()
    for block in blocks:
        digest.update(block)
    return digest.digest()


@contextlib.contextmanager
def _reporting_directory(path: str, stat: Callable[[str], JSON | None]) -> Iterator[None]:
    """A node refuses to create a file over a directory with "exists", whose advice to pass `force` would not help."""
    try:
        yield
    except FileExistsError:
        found = stat(path)
        if found is not None and found["type"] == "dir":
            raise errors.about_path("is_a_directory", path) from None
        raise


def _check_target(path: str, found: JSON | None, force: bool) -> None:
    if found is not None and (found["type"] == "dir" or not force):
        raise errors.about_path("is_a_directory" if found["type"] == "dir" else "already_exists", path)
