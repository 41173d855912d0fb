"""The names and lifetimes of collections. Each is a network file system whose name has a prefix."""

import builtins
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any, ClassVar, Generic, TypeVar

from typing_extensions import Self

from .. import _names
from .._aio import blocking
from .._api import catalog
from .._discovery import Cluster
from ..client import Client
from ..exception import InvalidError, NotFoundError
from ..network_file_system import NetworkFileSystem
from . import values
from .store import Store, parallel

C = TypeVar("C", bound="Collection")


@dataclass(frozen=True)
class Info:
    name: str | None
    created_at: datetime
    created_by: str | None


class Collection:
    """A lazy reference. Nothing is contacted until first use, and the handle can be pickled."""

    _prefix: ClassVar[str]
    _filesystem: NetworkFileSystem
    # An id may belong to any network file system.
    _is_verified = True

    def __init__(self) -> None:
        what = type(self).__name__
        raise InvalidError(f"{what}() cannot be called directly; use {what}.from_name() or {what}.ephemeral()")

    @classmethod
    def from_name(
        cls, name: str, *, environment_name: str | None = None, create_if_missing: bool = False, client: Client | None = None
    ) -> Self:
        """A missing collection raises `NotFoundError` at first use, unless `create_if_missing` is set."""
        return cls._of(NetworkFileSystem._named(cls._filesystem_name(name), environment_name, create_if_missing, client, {}))

    @property
    def name(self) -> str | None:
        name = self._filesystem.name
        return name and name.removeprefix(f"{self._prefix}.")

    @property
    def is_hydrated(self) -> bool:
        return self._filesystem.is_hydrated

    @property
    def object_id(self) -> str:
        return self._filesystem.object_id

    @blocking
    def info(self) -> Info:
        self._store()
        info = self._filesystem.info()
        return Info(self.name, info.created_at, info.created_by)

    def __repr__(self) -> str:
        what = type(self).__name__
        return f"{what}.from_name({self.name!r})" if self.name else f"{what}.from_id({self._filesystem._binding.id!r})"

    @classmethod
    def _of(cls, filesystem: NetworkFileSystem) -> Self:
        handle = object.__new__(cls)
        handle._filesystem = filesystem
        return handle

    @classmethod
    def _from_id(cls, id: str, client: Client | None) -> Self:
        handle = cls._of(NetworkFileSystem.from_id(id, client))
        handle._is_verified = False
        return handle

    @classmethod
    @contextlib.contextmanager
    def _ephemeral(cls, client: Client | None, environment: str | None) -> Iterator[Self]:
        with NetworkFileSystem.ephemeral(client, environment) as filesystem:
            # Without a name, only this directory shows its type.
            filesystem._files().make_directories(f"/{cls._prefix}")
            yield cls._of(filesystem)

    @classmethod
    def _filesystem_name(cls, name: str) -> str:
        length_max = 63 - len(cls._prefix)
        if len(_names.check_name(name, cls.__name__)) > length_max:
            raise InvalidError(f"Invalid {cls.__name__} name: {name!r}; use at most {length_max} characters")
        return f"{cls._prefix}.{name}"

    def _store(self, client: Client | None = None) -> Store:
        files, root, what = self._filesystem.hydrate(client)._files(), f"/{self._prefix}", type(self).__name__
        if not self._is_verified and not (files.record.name or "").startswith(f"{self._prefix}.") and files.stat(root) is None:
            raise InvalidError(f"{files.record.label} is not a {what}; pass the object_id of one")
        self._is_verified = True
        return Store(files, root, f"{what} {self.name or self.object_id!r}")

    def _dumps(self, value: object, what: str, bytes_max: int) -> bytes:
        return values.dumps(value, what, bytes_max, self._cluster())

    def _loads(self, content: bytes) -> Any:
        return values.loads(content, self._cluster())

    def _cluster(self) -> Cluster:
        binding = self._filesystem._binding
        binding.resolve()
        return binding.connect()._cluster

    def _clear(self) -> None:
        store = self._store()
        parallel(lambda name: store.change(name, lambda shard: shard.rows.clear()), store.shard_names())


class Manager(Generic[C]):
    """`Dict.objects` and `Queue.objects`."""

    def __init__(self, handle_type: type[C]) -> None:
        self._type = handle_type

    @blocking
    def create(self, name: str, *, allow_existing: bool = False, environment_name: str | None = None, client: Client | None = None) -> None:
        name = self._type._filesystem_name(name)
        NetworkFileSystem.objects.create(name, allow_existing=allow_existing, environment_name=environment_name, client=client)

    @blocking
    def list(
        self,
        *,
        max_objects: int | None = None,
        created_before: datetime | str | None = None,
        environment_name: str = "",
        client: Client | None = None,
    ) -> builtins.list[C]:
        """Named collections, newest first."""
        if max_objects is not None:
            _names.check_number(max_objects, "max_objects", 0)
        found = NetworkFileSystem.objects.list(created_before=created_before, environment_name=environment_name, client=client)
        return [self._type._of(each) for each in found if str(each.name).startswith(f"{self._type._prefix}.")][:max_objects]

    @blocking
    def delete(self, name: str, *, allow_missing: bool = False, environment_name: str | None = None, client: Client | None = None) -> None:
        """Delete a collection, unless its file system holds anything else.

        The file system moves to the trash, from which `NetworkFileSystem.objects.undelete` restores it.
        """
        handle = self._type.from_name(name, environment_name=environment_name, client=client)
        try:
            store, files = handle._store(), handle._filesystem._files()
            if path := store.foreign_path():
                raise InvalidError(
                    f"cannot delete {self._type.__name__} {name!r}: its file system also holds {path!r}; "
                    f"move that away, or run `atoll nfs delete {files.record.name}`"
                )
            # Raises if a shard has an unknown format.
            parallel(lambda shard: store.read(shard).revision, store.shard_names())
            catalog.delete(files.transport, files.record)
        except NotFoundError:
            if not allow_missing:
                raise NotFoundError(f"cannot delete {self._type.__name__} {name!r}: it does not exist in this environment") from None
