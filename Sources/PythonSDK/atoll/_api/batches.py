"""Uploads of many files: small ones share requests, and unchanged ones are not sent."""

import contextlib
import hashlib
import itertools
import json
import posixpath
import secrets
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

from .. import _threads
from .._output import Progress
from ..exception import TimeoutError
from . import decode, errors
from .files import Files
from .outcomes import Attempt
from .session import Session
from .source import Source
from .transport import JSON, Request

# The API's limits: bytes of a file, and files and bytes of a request.
_FILE_BYTES = 64 << 10
_BATCH_FILES = 1_024
_BATCH_BYTES = 4 << 20
# Characters of all paths of a request. They fit into its JSON even if every one is escaped.
_PATH_CHARACTERS = 64 << 10
_BATCHES_IN_FLIGHT = 3
_COMPARISONS_IN_FLIGHT = 8
_TIMEOUT_S = 120
# Entries of a directory that are listed, beyond four for each uploaded file. In a larger one, files are looked up one by one.
_LISTING_SLACK = 1_000

Reach = Callable[[int], None]


class BatchedUpload:
    """Uploads what suits a batch. `send_alone` uploads one file by itself.

    Only local paths are compared with stored files. A file object is always sent, because reading it may be slow or have effects.
    """

    def __init__(
        self, files: Files, sources: dict[str, Source], progress: Progress, send_alone: Callable[[str, Reach], object], *, force: bool
    ) -> None:
        self.unchanged: set[str] = set()
        self._files = files
        self._sources = sources
        self._progress = progress
        self._send_alone = send_alone
        self._force = force
        self._finished: set[str] = set()
        # Files of a network file system whose batch has had no response.
        self._unconfirmed: dict[str, Attempt] = {}

    @property
    def remaining(self) -> list[str]:
        """The files that the caller must upload one by one."""
        return [path for path in self._sources if path not in self._finished]

    @property
    def is_useful(self) -> bool:
        """Whether `run` may have anything to do."""
        return self._suits_batches or any(item.depth for item in self._sources.values())

    @property
    def _suits_batches(self) -> bool:
        return len(self._sources) > 1 and any(_is_small(item) or self._is_comparable(item) for item in self._sources.values())

    def run(self, session: Session) -> None:
        """After a failure it may be called again, and skips the files that it has finished."""
        _threads.run_parallel(self._confirm, list(self._unconfirmed), min(_COMPARISONS_IN_FLIGHT, len(self._unconfirmed)))
        self._refuse_links(session)
        if not self._suits_batches:
            return
        pending = self.remaining
        stored = self._stored(session, [path for path in pending if self._is_comparable(self._sources[path])])
        batches = list(self._cut([path for path in pending if _is_small(self._sources[path])]))
        threads = 1 if shares_content(self._sources) else min(_BATCHES_IN_FLIGHT, len(batches))
        _threads.run_parallel(lambda paths: self._send(session, paths, stored), batches, threads)
        large = [path for path in stored if not _is_small(self._sources[path])]
        _threads.run_parallel(lambda path: self._skip_large(session, path, stored[path]), large, min(_COMPARISONS_IN_FLIGHT, len(large)))

    def _refuse_links(self, session: Session) -> None:
        """A stored symbolic link in the place of a subdirectory would lead its files to another directory."""
        children: dict[str, set[str]] = defaultdict(set)
        for path, source in self._sources.items():
            directory = posixpath.dirname(path)
            for _ in range(source.depth):
                parent = posixpath.dirname(directory)
                children[parent].add(directory)
                directory = parent
        found: list[str] = []

        def look(parent: str) -> None:
            for path, entry in self._look_up(session, parent, children[parent]):
                if entry["type"] == "link":
                    raise errors.about_path("not_a_directory", path, "it is a symbolic link; remove it first")
                if entry["type"] == "dir" and path in children:
                    found.append(path)

        # From the top, so that nothing is listed below a directory that is not stored yet.
        level = list(set(children).difference(*children.values()))
        while level:
            _threads.run_parallel(look, level, min(_COMPARISONS_IN_FLIGHT, len(level)))
            level, found = found, []

    def _confirm(self, path: str) -> None:
        source = self._sources[path]
        if self._files.was_stored(path, source.size, source.blocks(path, lambda position: None), self._unconfirmed[path]):
            self._finished.add(path)
        del self._unconfirmed[path]

    def _is_comparable(self, source: Source) -> bool:
        return self._force and isinstance(source.content, Path)

    def _stored(self, session: Session, paths: list[str]) -> dict[str, JSON]:
        """The attributes of the stored files that can be kept if their content is the same."""
        if not paths:
            return {}
        # Digests outlive chunks that were lost with their nodes, so a stored file with the right ones may be unreadable.
        record = self._files.record
        lookup = Request("GET", f"/filesystems/{record.id}", f"look up {record.label}", query={"content": True}, timeout=30)
        if session.transport.send(session.address, lookup).get("may_lack_content"):
            return {}
        if self._files.record.kind == "volume":
            # A file that is unchanged only in an older version must be sent.
            session.perform("reload", mode="latest")
        by_directory: dict[str, set[str]] = defaultdict(set)
        for path in paths:
            by_directory[posixpath.dirname(path)].add(path)
        if session.stat(posixpath.commonpath(list(by_directory))) is None:
            return {}
        stored: dict[str, JSON] = {}

        def look(directory: str) -> None:
            for path, found in self._look_up(session, directory, by_directory[directory]):
                source = self._sources[path]
                # Changing the mode in place would also change the file's other names.
                if (
                    found["type"] == "file"
                    and found["size"] == source.size
                    and (found["links"] == 1 or found["permissions"] == source.mode)
                ):
                    stored[path] = {"permissions": found["permissions"]}

        _threads.run_parallel(look, by_directory, min(_COMPARISONS_IN_FLIGHT, len(by_directory)))
        return stored

    def _look_up(self, session: Session, directory: str, paths: set[str]) -> Iterator[tuple[str, JSON]]:
        missing = set(paths)
        listing = self._files.walk(directory, 1, session=session)
        with contextlib.suppress(FileNotFoundError, NotADirectoryError):
            for path, entry in itertools.islice(listing, _LISTING_SLACK + 4 * len(paths)):
                if path in missing:
                    missing.remove(path)
                    yield path, entry
            if missing and next(listing, None) is not None:
                yield from ((path, found) for path in missing if (found := session.stat(path, follow_links=False)) is not None)

    def _cut(self, paths: list[str]) -> Iterator[list[str]]:
        batch: list[str] = []
        size = characters = 0
        for path in paths:
            length = self._sources[path].size or 0
            if len(batch) == _BATCH_FILES or size + length > _BATCH_BYTES or characters + len(path) > _PATH_CHARACTERS:
                yield batch
                batch, size, characters = [], 0, 0
            batch.append(path)
            size += length
            characters += len(path)
        if batch:
            yield batch

    def _send(self, session: Session, paths: list[str], stored: dict[str, JSON]) -> None:
        digests = self._digests(session, [path for path in paths if path in stored])
        changes: list[tuple[str, JSON]] = []
        contents: list[bytes] = []
        reaches: dict[str, Reach] = {}
        unchanged: set[str] = set()
        with contextlib.ExitStack() as reports:
            for path in paths:
                source = self._sources[path]
                reaches[path] = reports.enter_context(self._progress.file(path, source.size))
                content = b"".join(source.blocks(path, reaches[path]))
                change = {**decode.path_field("path", path), "permissions": source.mode}
                if path in digests and digests[path] == hashlib.sha256(content).hexdigest():
                    unchanged.add(path)
                    if stored[path]["permissions"] != source.mode:
                        changes.append((path, {"op": "set_attributes", **change}))
                else:
                    changes.append((path, {"op": "put", **change, "length": len(content), "refuse_existing": not self._force}))
                    contents.append(content)
            applied = self._apply(session, changes, contents)
            self._finished.update(set(paths) - {path for path, _ in changes[applied:]})
            # A request of its own raises the usual exception for the file that failed, or succeeds if the cause has passed.
            for path, _ in changes[applied:]:
                self._send_alone(path, reaches[path])
                self._finished.add(path)
                unchanged.discard(path)
        self.unchanged.update(unchanged)

    def _digests(self, session: Session, paths: list[str]) -> dict[str, str | None]:
        if not paths:
            return {}
        files = [decode.path_field("path", path) for path in paths]
        return dict(zip(paths, session.perform("read_files", timeout=_TIMEOUT_S, files=files, digests=True)["digests"], strict=True))

    def _apply(self, session: Session, changes: list[tuple[str, JSON]], contents: list[bytes]) -> int:
        """Returns the number of changes that were applied before one failed."""
        if not changes:
            return 0
        batch = {"op": "batch", "id": str(secrets.randbits(64)), "changes": [change for _, change in changes]}
        document = json.dumps(batch, separators=(",", ":")).encode()
        body = b"".join([document, *contents])
        request = Request(
            "POST",
            f"/sessions/{session.id}/operations",
            f"write files in {self._files.record.label}",
            query={"op": "batch", "document_bytes": len(document)},
            headers={**session.headers, "content-type": "application/octet-stream", "content-length": str(len(body))},
            timeout=_TIMEOUT_S,
        )
        paths = [path for path, _ in changes] if self._files.record.kind == "nfs" else []
        self._unconfirmed.update(dict.fromkeys(paths, Attempt(session.transport, request.subject, time.monotonic_ns())))
        try:
            result = session.transport.send(session.address, request, [body])
        except errors.NotSentError:
            self._forget(paths)
            raise
        if paths and result.get("failure", {}).get("error", {}).get("code") == "timed_out":
            raise TimeoutError(f"cannot {request.subject}: a change timed out")
        self._forget(paths)
        return int(result["applied"])

    def _forget(self, paths: list[str]) -> None:
        for path in paths:
            del self._unconfirmed[path]

    def _skip_large(self, session: Session, path: str, stored: JSON) -> None:
        source = self._sources[path]
        if not _has_chunks(session, path, source):
            return
        with self._progress.file(path, source.size) as reach:
            if stored["permissions"] != source.mode:
                session.perform("set_attributes", path=path, permissions=source.mode)
            reach(source.size or 0)
        self._finished.add(path)
        self.unchanged.add(path)


def shares_content(sources: dict[str, Source]) -> bool:
    """Whether a file object was added twice. It cannot be read by two threads."""
    return len({id(item.content) for item in sources.values()}) < len(sources)


def _is_small(source: Source) -> bool:
    return source.size is not None and source.size <= _FILE_BYTES


def _has_chunks(session: Session, path: str, source: Source) -> bool:
    """Whether the stored file consists of whole chunks, each named by the SHA-256 of the same range of the local file."""
    if not isinstance(source.content, Path):
        return False
    offset, change = 0, None
    with open(source.content, "rb") as file:
        while offset < (source.size or 0):
            page = session.perform("extents", path=path, offset=offset, limit=256)
            if page["size"] != source.size or change not in (None, page["change_id"]) or not page["extents"]:
                return False
            change = page["change_id"]
            for extent in page["extents"]:
                _threads.checkpoint()
                is_whole = extent["offset"] == offset and extent["length"] == extent["chunk_length"]
                if not is_whole or hashlib.sha256(file.read(extent["length"])).hexdigest() != extent["chunk"]:
                    return False
                offset += extent["length"]
    return True
