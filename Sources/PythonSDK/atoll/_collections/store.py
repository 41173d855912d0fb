"""Linearizable, exactly-once changes to the files of a collection.

Keys and partitions are hashed into 256 shard files. A change replaces one shard by compare-and-swap on its ETag, so a killed client holds
no lock. Shards are never removed, so a delayed request can never match again. A large value is an immutable file, written before the
shard refers to it and removed after the shard has stopped doing so.
"""

import base64
import collections
import contextlib
import io
import random
import re
import secrets
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

from .. import _fork, _threads
from .._api.errors import outcome_unknown
from .._api.files import Files, ReadState
from .._api.source import Source
from .._api.transport import TRANSIENT, Request
from ..exception import ConflictError, DataLossError, Error, NotFoundError, ResourceExhaustedError, TimeoutError
from .shard import Shard

T = TypeVar("T")
R = TypeVar("R")

_INLINE_BYTES_MAX = 128
_SHARD_BYTES_MAX = 16 << 20
_CONTENTION_TIMEOUT_S = 120
_THREADS = 8
# Marks a reference as the name of a file. Any other reference is the value in base64.
_FILE = "@"

# Writer ids with no request in flight. Reusing them keeps `Shard.writers` short.
_idle_writers = _fork.PerProcess(lambda: collections.deque[str](maxlen=_threads.LIMIT))
# Threads of one process take turns instead of failing each other's swaps. Correctness does not depend on it.
_turns = _fork.PerProcess(lambda: [threading.RLock() for _ in range(256)])
# Leaves the state of the program's own generator alone.
_jitter = random.SystemRandom()


class ValueRemovedError(DataLossError):
    """A value's file is missing. This is normal if the shard has changed since it was read."""


class Store:
    """One call's access to a collection. As a context manager, it removes the values that the call saved and did not use."""

    def __init__(self, files: Files, root: str, label: str) -> None:
        self._files, self._root, self._label = files, root, label
        self._unused: set[str] = set()

    def __enter__(self) -> "Store":
        return self

    def __exit__(self, *_: object) -> None:
        self._remove(self._unused)

    def shard_names(self) -> list[str]:
        try:
            names = [path.rpartition("/")[2] for path, _ in self._files.walk(f"{self._root}/shards", 1)]
        except FileNotFoundError:
            return []
        # A listing can repeat a file that is replaced meanwhile.
        return sorted({name for name in names if re.fullmatch("[0-9a-f]{2}", name)})

    def foreign_path(self) -> str | None:
        """The first path in the file system that is not part of the collection."""
        patterns = {"dir": f"{self._root}(/shards|/values)?", "file": f"{self._root}/(shards/[0-9a-f]{{2}}|values/[0-9a-f]{{32}})"}
        return next((path for path, entry in self._files.walk("/") if not re.fullmatch(patterns.get(entry["type"], ""), path)), None)

    def save(self, value: bytes) -> str:
        """Returns a reference for one row."""
        if len(value) <= _INLINE_BYTES_MAX:
            return base64.b64encode(value).decode()
        reference = _FILE + secrets.token_hex(16)
        self._unused.add(reference)
        self._files.write(self._value_path(reference), Source.of(io.BytesIO(value)), force=True, is_private=True)
        return reference

    def load(self, reference: str) -> bytes:
        if not reference.startswith(_FILE):
            return base64.b64decode(reference)
        path = self._value_path(reference)
        if (found := self._read_file(path)) is None:
            raise ValueRemovedError(f"cannot read a value of {self._label}: {path} is missing; restore the file, or clear the entry")
        return found[0]

    def read(self, name: str) -> Shard:
        return self._read_shard(name)[0]

    def view(self, name: str, action: Callable[[Shard], T]) -> T:
        """Apply `action`, which may load values, to the current shard."""
        attempts = self._attempts()
        while True:
            next(attempts)
            shard = self.read(name)
            with self._unless_outdated(name, shard):
                return action(shard)

    def change(self, name: str, action: Callable[[Shard], T]) -> T:
        """Apply `action`, which edits the rows, atomically. It may run several times, and only its last run takes effect."""
        attempts = self._attempts()
        with _turn(self._files.record.id + name), _writer() as writer:
            while True:
                next(attempts)
                old, etag = self._read_shard(name)
                with self._unless_outdated(name, old):
                    new = old.successor(writer)
                    result = action(new)
                    new.rows = {key: rows for key, rows in new.rows.items() if rows}
                    if new.rows == old.rows:
                        return result
                    self._check_size(old, new)
                    _threads.checkpoint()
                    # If the swap raises, its outcome is unknown and its values must stay.
                    offered = self._unused & new.references()
                    self._unused.difference_update(offered)
                    with _threads.shielded():
                        if self._swap(name, etag, new, writer):
                            break
                    self._unused.update(offered)
        self._remove(old.references() - new.references())
        return result

    def _swap(self, name: str, etag: str | None, shard: Shard, writer: str) -> bool:
        """Whether `shard` replaced the version `etag`. The condition lets at most one of the request's retries succeed."""
        path, content = self._shard_path(name), shard.encode()
        headers = {"content-length": str(len(content)), **({"if-none-match": "*"} if etag is None else {"if-match": etag})}
        request = Request("PUT", self._files._url("files", path), f"change {self._label}", headers=headers)
        transport, sent = self._files.transport, 0

        def send(node: str) -> None:
            nonlocal sent
            sent += 1
            transport.send(node, request, [content])

        try:
            with contextlib.suppress(ConflictError, NotFoundError):
                transport.retrying(send)
                return True
            current = self.read(name)
            if sent > 1 and current.revision < shard.revision:
                raise TimeoutError(f"cannot change {self._label}: a reply was lost, and the request may still be in flight")
            if sent > 1 and writer not in current.writers and current.forgotten >= shard.revision:
                raise TimeoutError(f"cannot change {self._label}: a reply was lost, and too many other writers have followed")
        except TRANSIENT as error:
            raise outcome_unknown(error) from None
        return current.writers.get(writer) == shard.revision

    def _check_size(self, old: Shard, new: Shard) -> None:
        if new.size > max(old.size, _SHARD_BYTES_MAX):
            raise ResourceExhaustedError(f"cannot add to {self._label}: a shard would exceed {_SHARD_BYTES_MAX >> 20} MiB; remove entries")

    def _read_shard(self, name: str) -> tuple[Shard, str | None]:
        path = self._shard_path(name)
        found = self._read_file(path)
        return (Shard(), None) if found is None else (Shard.decode(found[0], f"{path} of {self._label}"), found[1])

    def _read_file(self, path: str) -> tuple[bytes, str | None] | None:
        """The content and its ETag. A download can fail because the file is replaced, so only a lookup proves that it is missing."""
        attempts = self._attempts()
        while True:
            next(attempts)
            state = ReadState()
            with contextlib.suppress(ConflictError, NotFoundError):
                return b"".join(self._files.read(path, state=state)), state.etag
            if self._files.stat(path) is None:
                return None

    def _remove(self, references: set[str]) -> None:
        """A failure only leaves an unused file, and must not hide the result of a change that has been made."""
        urls = [self._files._url("files", self._value_path(each)) for each in references if each.startswith(_FILE)]

        def remove(url: str) -> None:
            with contextlib.suppress(NotFoundError):
                self._files.transport.delete(url, f"remove a value of {self._label}")

        with contextlib.suppress(Error), _threads.shielded():
            parallel(remove, urls)

    @contextlib.contextmanager
    def _unless_outdated(self, name: str, shard: Shard) -> Iterator[None]:
        """Suppresses the error about a missing value if a newer shard explains it."""
        try:
            yield
        except ValueRemovedError:
            if self.read(name).revision == shard.revision:
                raise

    def _attempts(self) -> Iterator[None]:
        deadline, pause = time.monotonic() + _CONTENTION_TIMEOUT_S, 0.01
        while time.monotonic() < deadline:
            yield
            _threads.sleep(_jitter.uniform(0, pause))
            pause = min(2 * pause, 0.5)
        raise TimeoutError(
            f"cannot use {self._label}: other clients kept changing it for {_CONTENTION_TIMEOUT_S} s; use fewer writers, or batch changes"
        )

    def _shard_path(self, name: str) -> str:
        return f"{self._root}/shards/{name}"

    def _value_path(self, reference: str) -> str:
        return f"{self._root}/values/{reference.removeprefix(_FILE)}"


def shard_of(digest: str) -> str:
    return digest[:2]


def parallel(work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    if len(items) <= 1:
        return [work(item) for item in items]
    results: dict[int, R] = {}
    _threads.run_parallel(lambda index: results.setdefault(index, work(items[index])), range(len(items)), min(_THREADS, len(items)))
    return [results[index] for index in range(len(items))]


@contextlib.contextmanager
def _turn(shard: str) -> Iterator[None]:
    locks = _turns.get()
    lock = locks[hash(shard) % len(locks)]
    with contextlib.ExitStack() as stack:
        if lock.acquire(timeout=_CONTENTION_TIMEOUT_S / 4):
            stack.callback(lock.release)
        yield


@contextlib.contextmanager
def _writer() -> Iterator[str]:
    """After an exception the id is not reused, because its request may still arrive."""
    try:
        writer = _idle_writers.get().pop()
    except IndexError:
        writer = secrets.token_urlsafe(12)
    yield writer
    _idle_writers.get().append(writer)
