"""Credentials for bucket mounts."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from .exception import InvalidError, NotFoundError


@dataclass(frozen=True, repr=False)
class Secret:
    """Environment variables for a `CloudBucketMount`. They are never sent to the cluster."""

    _items: tuple[tuple[str, str], ...] = ()
    _name: str | None = None
    _required_keys: tuple[str, ...] = ()

    @staticmethod
    def from_dict(env_dict: Mapping[str, str | None]) -> "Secret":
        """Entries whose value is None are omitted."""
        if not isinstance(env_dict, Mapping) or not all(isinstance(k, str) and isinstance(v, str | None) for k, v in env_dict.items()):
            raise InvalidError("invalid secret: expected a dict from variable name to string")
        return Secret(tuple(sorted((key, value) for key, value in env_dict.items() if value is not None)))

    @staticmethod
    def from_name(name: str, *, required_keys: Sequence[str] = ()) -> "Secret":
        """Atoll stores no secrets, so every name means the caller's environment variables. They are read when a worker mounts."""
        return Secret((), name, tuple(required_keys))

    def __repr__(self) -> str:
        return "Secret.from_dict(...)" if self._name is None else f"Secret.from_name({self._name!r})"

    def _values(self) -> Mapping[str, str]:
        if missing := [key for key in self._required_keys if key not in os.environ]:
            raise NotFoundError(f"cannot read secret {self._name!r}: Atoll takes it from the environment; set {' and '.join(missing)}")
        return dict(self._items) if self._name is None else os.environ
