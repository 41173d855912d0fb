"""The link from a lazy handle to a file system in the catalog."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Protocol

from . import _fork
from ._api import catalog, errors
from .client import Client
from .exception import InvalidError, NotFoundError

# Creation fields of the HTTP API that `experimental_options` may set.
_OPTIONS = frozenset(
    {"region", "durability", "max_lag_s", "max_lag_bytes", "replicas_per_region", "voter_regions", "copies_per_region"}
    | {"kept_versions", "kept_age_s", "quota_bytes", "quota_files", "root_owner", "root_group", "root_permissions"}
)


class Run(Protocol):
    """A running app. It provides the default client and owns anonymous file systems."""

    client: Client

    def own(self, binding: "Binding") -> catalog.Record: ...


# The innermost `app.run()` block is last.
active_runs: list[Run] = []
_adopting = _fork.lock()


def active_client(client: Client | None) -> Client:
    """Inside `with app.run(...)`, calls default to the app's client and environment."""
    return client or (active_runs[-1].client if active_runs else Client.from_env())


def creation_fields(options: Mapping[str, object] | None, *, version: int | None = None, region: str | None = None) -> dict[str, object]:
    if version is not None and (type(version) is not int or version not in (1, 2)):
        raise InvalidError(f"invalid version {version!r}: expected 1 or 2")
    if unknown := sorted(set(options or {}) - _OPTIONS):
        raise InvalidError(f"unknown option {unknown[0]!r}; the options are {', '.join(sorted(_OPTIONS))}")
    return {**(options or {}), **{name: value for name, value in (("version", version), ("region", region)) if value is not None}}


@dataclass
class Binding:
    """Once `record` is set it never follows the name again, so a handle to a deleted file system keeps failing.

    With neither `name`, `id` nor `record`, the file system is anonymous: each running app creates its own.
    """

    kind: catalog.Kind
    name: str | None = None
    id: str | None = None
    environment: str | None = None
    create_if_missing: bool = False
    fields: dict[str, object] = field(default_factory=dict)
    client: Client | None = None
    record: catalog.Record | None = None

    @property
    def is_anonymous(self) -> bool:
        return self.name is None and self.id is None

    def connect(self) -> Client:
        return self.client or Client.from_env()

    def resolve(self, client: Client | None = None, *, may_create: bool = True) -> catalog.Record | None:
        """None only if the file system is still to be created and `may_create` is false."""
        if self.record is not None:
            return self.record
        if self.is_anonymous:
            return self._create_anonymous() if may_create else None
        chosen = active_client(self.client or client)
        record = self._find(chosen, chosen._resolve_environment(self.environment), may_create)
        if record is not None:
            self._check(record)
            # Concurrent first uses must agree, even if the name moves between their lookups.
            with _adopting.get():
                if self.record is None:
                    self.adopt(record, chosen)
        return self.record

    def adopt(self, record: catalog.Record, client: Client) -> None:
        # A handle without a client of its own uses the default of whichever process unpickles it.
        self.client = None if client is Client._default else client
        self.record = record

    def _find(self, client: Client, environment: str, may_create: bool) -> catalog.Record | None:
        if self.name is None:
            return catalog.by_id(client._transport, str(self.id))
        try:
            return catalog.by_name(client._transport, self.kind, self.name, environment)
        except errors.MissingEnvironmentError:
            raise
        except NotFoundError as error:
            if not self.create_if_missing:
                raise NotFoundError(f"{error}; create it, or pass create_if_missing=True") from None
        fields = {**self.fields, "name": self.name, "environment": environment, "mode": "create_if_missing"}
        return catalog.create(client._transport, self.kind, fields) if may_create else None

    def _check(self, record: catalog.Record) -> None:
        version, region = self.fields.get("version"), self.fields.get("region")
        if version is not None and record.version not in (None, version):
            raise InvalidError(f"{record.label} exists but has version v{record.version}, not v{version}")
        if self.kind == "nfs" and region not in (None, record.region):
            raise InvalidError(f"{record.label} exists but its primary region is {record.region}, not {region}")
        wanted = self.fields.get("replicate_to", []), self.fields.get("on_demand", [])
        if any(wanted) and wanted != (sorted(record.replicate_to), sorted(record.on_demand)):
            present = f"replicate_to={list(record.replicate_to) or 'all'!r} and on_demand={list(record.on_demand)}"
            raise InvalidError(f"{record.label} exists but has {present}; omit the regions, or change them with set_regions()")

    def _create_anonymous(self) -> catalog.Record:
        what = catalog.CLASS_NAMES[self.kind]
        if not active_runs:
            raise InvalidError(f"a {what} without a name exists only inside `with app.run():`; use from_name() or ephemeral()")
        return active_runs[-1].own(self)
