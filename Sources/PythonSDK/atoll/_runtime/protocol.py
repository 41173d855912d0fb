"""The messages between an app's process and its workers. User objects travel as bytes, so only their receiver unpickles them."""

import pickle
import threading
import traceback
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import Any, TypeAlias

from .._api.catalog import Record
from .._mounts import Source
from ..client import Client
from ..cloud_bucket_mount import CloudBucketMount
from ..exception import ExecutionError, RemoteError
from ..retries import Retries
from .pickling import drop_columns, dumps, dumps_error


@dataclass(frozen=True)
class Settings:
    """Calls with equal settings share workers. `tag` identifies the function within its app."""

    tag: str
    name: str
    mounts: tuple[tuple[str, Source], ...]
    buckets: tuple[tuple[str, CloudBucketMount], ...]
    regions: tuple[str, ...]
    timeout: float
    retries: Retries
    max_workers: int | None
    idle_timeout: float

    @property
    def mount_paths(self) -> list[str]:
        return [path for path, _ in (*self.mounts, *self.buckets)]


# The functions whose calls led to a call, outermost first.
Callers: TypeAlias = tuple[Settings, ...]


@dataclass(frozen=True)
class Outcome:
    """A call's pickled result, or its pickled exception and the text of its traceback."""

    value: bytes
    traceback: str | None = None

    @staticmethod
    def of_result(result: object) -> "Outcome":
        return Outcome(dumps(result, "the function's result"))

    @staticmethod
    def of_error(error: BaseException) -> "Outcome":
        text = "".join(traceback.format_exception(error))
        try:
            return Outcome(dumps_error(error), text)
        except Exception:
            return Outcome(pickle.dumps(RemoteError(text)), text)

    def unwrap(self) -> Any:
        try:
            value = pickle.loads(self.value)
        except Exception as error:
            if self.traceback is not None:
                raise RemoteError(self.traceback) from None
            raise ExecutionError(f"cannot unpickle the function's result: {error!r}") from error
        if self.traceback is not None:
            drop_columns(value, set())
            raise value
        return value


@dataclass(frozen=True)
class Started:
    """From a worker, once its mounts are in place."""


@dataclass(frozen=True)
class Setup:
    """To a worker, before its first call. `records` has the file systems of the app's functions, by tag and mount path."""

    client: Client
    settings: Settings
    function: bytes
    records: dict[str, dict[str, Record]]
    argv: list[str]


@dataclass(frozen=True)
class Call:
    """To a worker, which answers with an `Outcome`."""

    arguments: bytes


@dataclass(frozen=True)
class Stop:
    """To an idle worker."""


@dataclass(frozen=True)
class Submit:
    """From a worker that calls a function. The pickled function comes with the first call that has these settings."""

    number: int
    settings: Settings
    function: bytes | None
    arguments: bytes


@dataclass(frozen=True)
class Cancel:
    number: int


@dataclass(frozen=True)
class Reply:
    number: int
    outcome: Outcome


class Channel:
    """One end of a socket pair. Any thread may send, and one thread receives."""

    def __init__(self, descriptor: int) -> None:
        self._connection = Connection(descriptor)
        self._lock = threading.Lock()

    def fileno(self) -> int:
        return self._connection.fileno()

    def send(self, message: object) -> None:
        """If the other side has gone, the message is dropped and the receiving thread notices."""
        with self._lock:
            try:
                self._connection.send(message)
            except OSError:
                return

    def receive(self) -> object:
        """None once the other side has gone."""
        try:
            return self._connection.recv()
        except (EOFError, OSError):
            return None

    def close(self) -> None:
        with self._lock:
            self._connection.close()
