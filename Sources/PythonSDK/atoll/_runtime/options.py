"""The validated arguments of `app.function`."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from typing import TypeAlias, TypeVar

from .. import _names
from .._handle import Handle
from ..cloud_bucket_mount import CloudBucketMount
from ..exception import InvalidError
from ..network_file_system import NetworkFileSystem
from ..retries import Retries
from ..volume import Volume

H = TypeVar("H", bound=Handle | CloudBucketMount)
Mounts: TypeAlias = Mapping[str, H] | Mapping[PurePosixPath, H] | Mapping[str | PurePosixPath, H]


@dataclass(frozen=True)
class Options:
    mounts: dict[str, Handle] = field(default_factory=dict)
    buckets: dict[str, CloudBucketMount] = field(default_factory=dict)
    regions: tuple[str, ...] = ()
    timeout: float = 300
    retries: Retries = field(default_factory=lambda: Retries(max_retries=0))
    max_workers: int | None = None
    idle_timeout: float = 60

    def updated(
        self,
        *,
        network_file_systems: Mounts[NetworkFileSystem] | None = None,
        volumes: Mounts[Volume | CloudBucketMount] | None = None,
        region: str | Sequence[str] | None = None,
        timeout: float | None = None,
        retries: int | Retries | None = None,
        max_containers: int | None = None,
        scaledown_window: float | None = None,
    ) -> "Options":
        """None keeps a setting. A mount replaces the one that has its path."""
        added = _checked(network_file_systems, NetworkFileSystem, "network_file_systems") + _checked(volumes, Volume, "volumes")
        paths = [path for path, _ in added]
        if repeated := [path for path in paths if paths.count(path) > 1]:
            raise InvalidError(f"two file systems have the mount path {repeated[0]}")
        merged = self.mounts | self.buckets | dict(added)
        _check_together(merged)
        options = replace(
            self,
            mounts={path: each for path, each in merged.items() if isinstance(each, Handle)},
            buckets={path: each for path, each in merged.items() if isinstance(each, CloudBucketMount)},
        )
        if region is not None:
            regions = (region,) if isinstance(region, str) or not isinstance(region, Sequence) else tuple(region)
            if not regions or not all(isinstance(name, str) and name for name in regions):
                raise InvalidError(f"invalid region {region!r}: expected a name or a list of names")
            options = replace(options, regions=regions)
        if timeout is not None:
            options = replace(options, timeout=_seconds("timeout", timeout))
        if scaledown_window is not None:
            options = replace(options, idle_timeout=_seconds("scaledown_window", scaledown_window))
        if retries is not None:
            policy = retries if isinstance(retries, Retries) else Retries(max_retries=retries, backoff_coefficient=1)
            options = replace(options, retries=policy)
        if max_containers is not None:
            if not isinstance(max_containers, int) or not 1 <= max_containers <= 256:
                raise InvalidError(f"invalid max_containers {max_containers!r}: expected an integer from 1 to 256")
            options = replace(options, max_workers=max_containers)
        return options


def check_distinct(identities: Mapping[str, object]) -> None:
    """`identities` says for each mount path which file system it has."""
    seen: dict[object, str] = {}
    for path, identity in identities.items():
        if seen.setdefault(identity, path) != path:
            raise InvalidError(f"the same file system cannot be mounted on both {seen[identity]} and {path}")


def _checked(mounts: Mounts[H] | None, expected: type[Handle], parameter: str) -> list[tuple[str, Handle | CloudBucketMount]]:
    if mounts is None:
        return []
    if not isinstance(mounts, Mapping):
        raise InvalidError(f"invalid {parameter}: expected a dict from mount path to {expected.__name__}")
    for path, handle in mounts.items():
        proper = (
            "volumes" if isinstance(handle, Volume | CloudBucketMount) else "network_file_systems" if isinstance(handle, Handle) else None
        )
        if proper != parameter:
            advice = f"pass it in {proper}= instead" if proper else f"use {expected.__name__}.from_name()"
            raise InvalidError(f"{parameter}[{str(path)!r}] is a {type(handle).__name__}, not a {expected.__name__}; {advice}")
    return [(_names.check_mount_path(path), handle) for path, handle in mounts.items()]


def _check_together(mounts: Mapping[str, Handle | CloudBucketMount]) -> None:
    for path in mounts:
        if inner := [other for other in mounts if other.startswith(f"{path}/")]:
            raise InvalidError(f"the mount path {inner[0]} is below the mount path {path}")
    bindings = {path: handle._binding for path, handle in mounts.items() if isinstance(handle, Handle)}
    check_distinct({path: (each.name, each.environment, id(each.client)) if each.name else id(each) for path, each in bindings.items()})


def _seconds(parameter: str, value: float) -> float:
    if not isinstance(value, (int, float)) or math.isnan(value) or not 0 < value <= 7 * 86_400:
        raise InvalidError(f"invalid {parameter} {value!r}: expected seconds, more than 0 and at most a week")
    return value
