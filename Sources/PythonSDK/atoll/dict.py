"""A dictionary that processes share through a network file system."""

import base64
import functools
from collections.abc import Generator, Iterator, Mapping
from typing import Any, ClassVar

from ._aio import Context, Immediate, Stream, blocking, immediate
from ._collections.handle import Collection, Manager
from ._collections.keys import digest
from ._collections.shard import Row, Shard
from ._collections.store import Store, ValueRemovedError, parallel, shard_of
from ._collections.undo import on_cancel, undoable
from .client import Client

_KEY_BYTES_MAX = 64 << 10
_VALUE_BYTES_MAX = 100 << 20
_MISSING = object()


class Dict(Collection):
    """A durable mapping of keys to pickled values. Every operation on one key is atomic and takes effect once."""

    _prefix = "atoll-dict"
    objects: ClassVar["Manager[Dict]"]

    @staticmethod
    def from_id(dict_id: str, client: Client | None = None) -> "Dict":
        return Dict._from_id(dict_id, client)

    @Immediate
    @staticmethod
    def ephemeral(*, client: Client | None = None, environment_name: str | None = None) -> "Context[Dict]":
        """An empty Dict that is deleted when the `with` block or the process ends."""
        return Context(Dict._ephemeral(client, environment_name))

    @blocking
    def hydrate(self, client: Client | None = None) -> "Dict":
        """Find or create the Dict now."""
        self._store(client)
        return self

    @blocking
    def get(self, key: Any, default: Any = None) -> Any:
        name, store = digest(key), self._store()
        return store.view(shard_of(name), lambda shard: self._value(store, shard.rows.get(name), default))

    @blocking
    def contains(self, key: Any) -> bool:
        name = digest(key)
        return name in self._store().read(shard_of(name)).rows

    @blocking
    def len(self) -> int:
        store = self._store()
        return sum(parallel(lambda name: len(store.read(name).rows), store.shard_names()))

    @blocking
    def put(self, key: Any, value: Any, *, skip_if_exists: bool = False) -> bool:
        """Returns whether the value was stored. Of concurrent calls with `skip_if_exists` for a new key, exactly one stores its value."""
        name, (stored_key, content) = digest(key), self._encode(key, value)
        with self._store() as store:
            row = Row(store.save(content), stored_key)
            return store.change(shard_of(name), lambda shard: _insert(shard, name, row, skip_if_exists))

    @blocking
    def update(self, other: Mapping[Any, Any] | None = None, /, **kwargs: Any) -> None:
        """Store many entries. Each is atomic, but a reader may see some before the others."""
        shards: dict[str, dict[str, tuple[str, bytes]]] = {}
        for key, value in dict({} if other is None else other, **kwargs).items():
            name = digest(key)
            shards.setdefault(shard_of(name), {})[name] = self._encode(key, value)

        def write(shard_name: str) -> None:
            with self._store() as store:
                rows = {name: Row(store.save(content), key) for name, (key, content) in shards[shard_name].items()}
                store.change(shard_name, lambda shard: [_insert(shard, name, row, False) for name, row in rows.items()])

        self.hydrate()
        parallel(write, list(shards))

    @undoable
    def pop(self, key: Any, default: Any = _MISSING) -> Any:
        """Remove a key and return its value to exactly one caller. A value that cannot be unpickled here is not removed."""
        name, store = digest(key), self._store()

        def take(shard: Shard) -> tuple[Row, bytes, object] | None:
            if not (rows := shard.rows.pop(name, None)):
                return None
            content = store.load(rows[0].value)
            return rows[0], content, self._loads(content)

        if (taken := store.change(shard_of(name), take)) is None:
            return _required(key, default)
        on_cancel(functools.partial(self._restore, name, taken[0].key, taken[1]))
        return taken[2]

    @blocking
    def clear(self) -> None:
        self._clear()

    @immediate
    def keys(self) -> Stream[Any]:
        """In no particular order. Like `values` and `items`, it is not a snapshot."""
        return Stream(key for key, _ in self._rows())

    @immediate
    def values(self) -> Stream[Any]:
        return Stream(value for _, value in self._items())

    @immediate
    def items(self) -> Stream[tuple[Any, Any]]:
        return Stream(self._items())

    def __getitem__(self, key: Any) -> Any:
        return _required(key, self.get(key, _MISSING))

    def __setitem__(self, key: Any, value: Any) -> None:
        self.put(key, value)

    def __delitem__(self, key: Any) -> None:
        name = digest(key)
        _required(key, self._store().change(shard_of(name), lambda shard: shard.rows.pop(name, _MISSING)))

    def __contains__(self, key: Any) -> bool:
        return self.contains(key)

    def __iter__(self) -> Iterator[Any]:
        return self.keys()

    def _encode(self, key: object, value: object) -> tuple[str, bytes]:
        return base64.b64encode(self._dumps(key, "a key", _KEY_BYTES_MAX)).decode(), self._dumps(value, "a value", _VALUE_BYTES_MAX)

    def _value(self, store: Store, rows: list[Row] | None, default: object) -> object:
        return self._loads(store.load(rows[0].value)) if rows else default

    def _restore(self, name: str, key: str, content: bytes) -> None:
        """A value that was stored meanwhile is newer, and stays."""
        with self._store() as store:
            row = Row(store.save(content), key)
            store.change(shard_of(name), lambda shard: _insert(shard, name, row, True))

    def _rows(self) -> Iterator[tuple[Any, list[Row]]]:
        store = self._store()
        for name in store.shard_names():
            for rows in store.read(name).rows.values():
                yield self._loads(base64.b64decode(rows[0].key)), rows

    def _items(self) -> Generator[tuple[Any, Any], None, None]:
        store = self._store()
        for key, rows in self._rows():
            try:
                value = self._value(store, rows, _MISSING)
            except ValueRemovedError:
                value = self.get(key, _MISSING)
            if value is not _MISSING:
                yield key, value


Dict.objects = Manager(Dict)


def _insert(shard: Shard, name: str, row: Row, skip_if_exists: bool) -> bool:
    """As in Python's dict, an entry keeps the first of several equal keys."""
    if skip_if_exists and name in shard.rows:
        return False
    shard.rows[name] = [Row(row.value, shard.rows.get(name, [row])[0].key)]
    return True


def _required(key: object, value: object) -> object:
    if value is _MISSING:
        raise KeyError(key)
    return value
