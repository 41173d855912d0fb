"""`Volume.objects` and `NetworkFileSystem.objects`: named file systems as a collection."""

import builtins
import itertools
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Generic, TypeVar

from . import _names
from ._aio import blocking
from ._api import catalog, decode, trash
from ._binding import active_client, creation_fields
from ._handle import Handle
from .client import Client
from .exception import InvalidError, NotFoundError
from .records import DeletedFileSystem

H = TypeVar("H", bound=Handle)


class Objects(Generic[H]):
    def __init__(self, handle_type: type[H]) -> None:
        self._type = handle_type
        self._kind = handle_type._kind

    @blocking
    def create(
        self,
        name: str,
        *,
        version: int | None = None,
        allow_existing: bool = False,
        environment_name: str | None = None,
        client: Client | None = None,
        experimental_options: Mapping[str, object] | None = None,
        replicate_to: _names.Regions = None,
        on_demand: _names.Regions = None,
    ) -> None:
        """Create a file system. `experimental_options` sets creation fields of the HTTP API, such as `region` or `quota_bytes`."""
        if version is not None and self._kind == "nfs":
            raise InvalidError("a NetworkFileSystem has no version; remove the argument")
        regions = _names.region_fields(replicate_to, on_demand)
        if regions and self._kind == "nfs":
            raise InvalidError("a NetworkFileSystem is stored in its primary region only; remove replicate_to and on_demand")
        fields = creation_fields(experimental_options, version=version) | regions
        if allow_existing:
            self._type._named(name, environment_name, True, client, fields)._record()
        else:
            self._create(name, fields, environment_name, client)

    @blocking
    def list(
        self,
        *,
        max_objects: int | None = None,
        created_before: datetime | str | None = None,
        environment_name: str | None = "",
        client: Client | None = None,
    ) -> builtins.list[H]:
        """Named file systems, newest first. `created_before` is a datetime or ISO 8601 text, in local time unless it has a zone."""
        if max_objects is not None:
            _names.check_number(max_objects, "max_objects", 0)
        before = None if created_before is None else _nanoseconds(created_before)
        client = active_client(client)
        records = catalog.listing(client._transport, self._kind, client._resolve_environment(environment_name), before)
        return [self._type._hydrated(record, client) for record in itertools.islice(records, max_objects)]

    @blocking
    def delete(self, name: str, *, allow_missing: bool = False, environment_name: str | None = None, client: Client | None = None) -> None:
        """Move a file system to the trash, and free its name. `undelete` restores it, by default for a day.

        A cluster without a trash destroys the data at once.
        """
        try:
            client, record = self._find(name, environment_name, client)
            catalog.delete(client._transport, record)
        except NotFoundError:
            if not allow_missing:
                raise

    @blocking
    def list_deleted(self, *, environment_name: str | None = None, client: Client | None = None) -> builtins.list[DeletedFileSystem]:
        """The file systems in the trash, most recently deleted first. Several can have the same name."""
        client = active_client(client)
        return trash.listing(client._transport, self._kind, client._resolve_environment(environment_name))

    @blocking
    def undelete(
        self, name_or_id: str, *, new_name: str | None = None, environment_name: str | None = None, client: Client | None = None
    ) -> H:
        """Restore a file system from the trash, with its id and in its environment. `environment_name` is where a name is looked up.

        If several deleted file systems have the name, `InvalidError` lists their ids. If the name is in use again, the call raises
        `AlreadyExistsError`; pass `new_name`.
        """
        what, prefix = catalog.CLASS_NAMES[self._kind], catalog.ID_PREFIXES[self._kind]
        if new_name is not None:
            _names.check_name(new_name, what)
        client = active_client(client)
        if not _names.is_id(name_or_id):
            _names.check_name(name_or_id, what)
            id = trash.find_id(client._transport, self._kind, name_or_id, client._resolve_environment(environment_name))
        elif name_or_id.startswith(prefix):
            id = name_or_id
        else:
            raise InvalidError(f"{name_or_id!r} is not the id of a {what}, which starts with {prefix}")
        return self._type._hydrated(trash.undelete(client._transport, id, new_name, f"undelete {what} {name_or_id!r}"), client)

    def _create(self, name: str, fields: dict[str, object], environment: str | None, client: Client | None) -> catalog.Record:
        _names.check_name(name, catalog.CLASS_NAMES[self._kind])
        client = active_client(client)
        body = {**fields, "name": name, "environment": client._resolve_environment(environment)}
        return catalog.create(client._transport, self._kind, body)

    def _rename(self, old_name: str, new_name: str, environment: str | None, client: Client | None) -> None:
        _names.check_name(new_name, catalog.CLASS_NAMES[self._kind])
        client, record = self._find(old_name, environment, client)
        catalog.rename(client._transport, record, new_name, client._resolve_environment(environment))

    def _find(self, name: str, environment: str | None, client: Client | None) -> tuple[Client, catalog.Record]:
        _names.check_name(name, catalog.CLASS_NAMES[self._kind])
        client = active_client(client)
        environment = client._resolve_environment(environment)
        return client, catalog.by_name(client._transport, self._kind, name, environment)


def _nanoseconds(moment: datetime | str) -> int:
    if not isinstance(moment, datetime):
        try:
            # Python 3.10 does not read the suffix Z.
            moment = datetime.fromisoformat(moment.replace("Z", "+00:00"))
        except (ValueError, AttributeError, TypeError):
            raise InvalidError(f"invalid created_before {moment!r}: expected a datetime or a date such as '2025-01-31'") from None
    # The API's times span 1970 to 2262, and the extreme years cannot be converted from local time.
    if not 1969 <= moment.year <= 2261:
        return 0 if moment.year < 1969 else 2**63 - 1
    return max(0, (moment.astimezone() - decode.EPOCH) // timedelta(microseconds=1) * 1000)
