"""Appends to a file. Concurrent appends are serialised, and only the new bytes are transferred."""

import posixpath
import random
import time

from .. import _threads
from ..exception import ConflictError
from .files import Files, once
from .session import CommitOptions, Session, timeout_for, transact
from .source import Source
from .transport import JSON

# How long to wait for other appenders. It exceeds the 120 s for which the session of a killed one keeps its lock.
_CONTENTION_S = 150


def append(files: Files, path: str, source: Source) -> None:
    """Creates the file and its parents if they are missing."""
    if files.record.kind == "volume":
        _append_by_commit(files, path, source)
    else:
        files.in_session(lambda session: _append_under_lock(session, path, source))


def _append_by_commit(files: Files, path: str, source: Source) -> None:
    """A commit that conflicts has no effect, so the append starts again from the newer version."""

    def stage(session: Session) -> None:
        opened = _open(session, path, source)
        _write_and_close(session, path, source, opened["handle"], opened["attributes"]["size"])

    deadline, pause = time.monotonic() + _CONTENTION_S, 0.02
    while True:
        try:
            transact(files.transport, files.record, stage, CommitOptions(if_unchanged=True), source.size)
            return
        except ConflictError:
            if time.monotonic() > deadline:
                reason = f"other writers kept changing it for {_CONTENTION_S} s; nothing was appended, so try again"
                raise ConflictError(f"cannot append to {path!r} in {files.record.label}: {reason}") from None
        # The global generator belongs to the user, who may have seeded it.
        _threads.sleep(random.SystemRandom().uniform(0, pause))
        pause = min(pause * 2, 1)


def _append_under_lock(session: Session, path: str, source: Source) -> None:
    """As in NFS, only a lock keeps the end of the file from moving. The end of the session releases it."""
    opened = _open(session, path, source)
    session.perform("lock", timeout=_CONTENTION_S, handle=opened["handle"], start=0, exclusive=True, wait=True)
    size = session.perform("stat", path="/", path_at=opened["attributes"]["inode"])["attributes"]["size"]
    once(lambda: _write_and_close(session, path, source, opened["handle"], size), has_begun=True)


def _open(session: Session, path: str, source: Source) -> JSON:
    def create() -> JSON:
        return session.perform("open", path=path, mode="create", permissions=source.mode, exclusive=False, truncate=False)

    try:
        return create()
    except FileNotFoundError:
        session.make_directories(posixpath.dirname(path))
        return create()


def _write_and_close(session: Session, path: str, source: Source, handle: str, offset: int) -> None:
    for block in source.blocks(path, lambda position: None):
        session.write(handle, offset, block)
        offset += len(block)
    session.perform("close", timeout=timeout_for(source.size), handle=handle)
