"""Pickles that are stored in the cluster. They never contain a client's token, because a reader may have fewer rights than the writer."""

import contextvars
import pickle
from collections.abc import Callable
from typing import Any

from .._discovery import Cluster
from .._runtime import pickling
from ..exception import InvalidError

_reader = contextvars.ContextVar[Cluster]("reader")


def dumps(value: object, what: str, bytes_max: int, writer: Cluster) -> bytes:
    def reduce(cluster: Cluster) -> tuple[Callable[[], Cluster], tuple[()]]:
        if cluster.token != writer.token:
            raise InvalidError(f"cannot store {what}: it contains a client with another token; store the handle's name or object_id")
        return readers_cluster, ()

    content = pickling.dumps(value, what, {Cluster: reduce})
    if len(content) > bytes_max:
        raise InvalidError(f"cannot store {what} of {len(content):,} bytes: the limit is {bytes_max:,}; keep large data in a Volume")
    return content


def loads(content: bytes, reader: Cluster) -> Any:
    context = contextvars.copy_context()
    context.run(_reader.set, reader)
    return context.run(pickle.loads, content)


def readers_cluster() -> Cluster:
    """Stored pickles refer to this function by name."""
    return _reader.get()
