"""The validated arguments of `app.function`."""

import inspect
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from typing import Any, TypeAlias, TypeVar, cast

from .. import _names, _unsupported, secret
from .._handle import Handle
from .._image.recipe import Recipe, joined
from .._serving.schedule import Cron, Period
from ..cloud_bucket_mount import CloudBucketMount
from ..exception import InvalidError
from ..network_file_system import NetworkFileSystem
from ..retries import Retries
from ..volume import Volume

H = TypeVar("H", bound=Handle | CloudBucketMount)
Mounts: TypeAlias = Mapping[str, H] | Mapping[PurePosixPath, H] | Mapping[str | PurePosixPath, H]

INPUTS_MAX = 1000
_WORKERS_MAX = 256
# Older spellings of arguments.
_RENAMED = {"shared_volumes": "network_file_systems", "concurrency_limit": "max_containers", "container_idle_timeout": "scaledown_window"}
# Ignoring these would change what a function does or may do. The values are their defaults.
_REFUSED = {"block_network": False, "restrict_modal_access": False, "proxy": False, "allow_pickle": True}


@dataclass(frozen=True)
class Options:
    mounts: dict[str, Handle] = field(default_factory=dict)
    buckets: dict[str, CloudBucketMount] = field(default_factory=dict)
    regions: tuple[str, ...] = ()
    timeout: float = 300
    retries: Retries = field(default_factory=lambda: Retries(max_retries=0))
    max_workers: int | None = None
    idle_timeout: float = 60
    image: Recipe | None = None
    env: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    secrets: tuple[secret.Secret, ...] = ()
    # False once `with_options` has replaced them.
    has_declared_secrets: bool = True
    schedule: Period | Cron | None = None
    startup_timeout: float = 0
    max_inputs: int = 1
    is_single_use: bool = False
    is_generator: bool = False
    # Also set for a web endpoint, whose application shuts down with the worker.
    has_exit_hooks: bool = False
    # The message of the `UnsupportedError` that a remote call raises.
    refusal: str | None = None

    @property
    def has_exclusive_mount(self) -> bool:
        return any(handle._options.exclusive for handle in self.mounts.values())

    def declared(self, caller: str, arguments: Mapping[str, Any], stacklevel: int = 4) -> "Options":
        """As `updated`, for all of Modal's arguments, including old, ignored and unsupported ones."""
        options, other = self, {name: value for name, value in arguments.items() if name not in ("serialized", "include_source")}
        for old, new in _RENAMED.items():
            if old in other:
                _unsupported.deprecated(f"{old}=", f"{new}=", stacklevel)
                other[new] = other.pop(old)
        if other.pop("allow_cross_region_volumes", None) is not None:
            _unsupported.deprecated(
                "allow_cross_region_volumes=", "region= to choose where workers run; every region is allowed", stacklevel
            )
        if (single := other.pop("secret", None)) is not None:
            _unsupported.deprecated("secret=", "secrets=[...]", stacklevel)
            other["secrets"] = [single, *(other.get("secrets") or ())]
        if (count := other.pop("allow_concurrent_inputs", None)) is not None:
            _unsupported.deprecated("allow_concurrent_inputs=", "@concurrent(max_inputs=...)", stacklevel)
            options = replace(options, max_inputs=checked_inputs(count))
        if (count := other.pop("max_inputs", None)) is not None:
            if count != 1:
                raise InvalidError(f"invalid max_inputs {count!r} of {caller}: expected 1; use @concurrent(max_inputs=...) for concurrency")
            _unsupported.deprecated("max_inputs=1", "single_use_containers=True", stacklevel)
            other["single_use_containers"] = True
        if other.pop("is_generator", None):
            options = replace(options, is_generator=True)
        for name, default in _REFUSED.items():
            if bool(other.pop(name, default)) != default:
                options = replace(options, refusal=_unsupported.message(f"argument {name!r} of {caller}", name))
        if mounts := other.pop("mounts", None):
            parts = [other.get("image") or self.image or Recipe(), *(mounts if isinstance(mounts, Sequence) else [None])]
            if not all(isinstance(part, Recipe) for part in parts):
                raise InvalidError("invalid mounts: expected a list of Mount objects; pass file systems in volumes=")
            other["image"] = joined(*cast(list[Recipe], parts))
        known = {name: other.pop(name) for name in inspect.signature(self.updated).parameters if name in other}
        _unsupported.check_arguments(caller, other, stacklevel)
        return options.updated(**known)

    def overridden(self, arguments: Mapping[str, Any]) -> "Options":
        """For `with_options`: what is given replaces all earlier values of its kind. `env` and `secrets` are one kind."""
        if fixed := arguments.keys() & {"image", "mounts", "schedule"}:
            raise InvalidError(f"with_options() cannot change the {min(fixed)}; declare another function")
        mappings = [arguments.get(name) for name in ("volumes", "network_file_systems", "shared_volumes")]
        given = [each for mapping in mappings if isinstance(mapping, Mapping) for each in mapping.values()]
        replaced = tuple(kind for kind in (Volume, NetworkFileSystem, CloudBucketMount) if any(isinstance(each, kind) for each in given))
        kept = {path: each for path, each in self.mounts.items() if not isinstance(each, replaced)}
        options = replace(self, mounts=kept, buckets={} if CloudBucketMount in replaced else self.buckets)
        if any(arguments.get(name) for name in ("secrets", "secret", "env")):
            options = replace(options, secrets=(), env=(), has_declared_secrets=False)
        return options.declared("with_options()", arguments, stacklevel=5)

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
        image: Recipe | None = None,
        env: Mapping[str, str | None] | None = None,
        secrets: Collection[secret.Secret] | None = None,
        schedule: Period | Cron | None = None,
        startup_timeout: float | None = None,
        single_use_containers: bool | None = None,
    ) -> "Options":
        """None keeps a setting. A mount replaces the one that has its path. Variables and secrets are added."""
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
            options = replace(options, timeout=checked_seconds("timeout", timeout))
        if scaledown_window is not None:
            options = replace(options, idle_timeout=checked_seconds("scaledown_window", scaledown_window))
        if retries is not None:
            policy = retries if isinstance(retries, Retries) else Retries(max_retries=retries, backoff_coefficient=1)
            options = replace(options, retries=policy)
        if max_containers is not None:
            if not isinstance(max_containers, int) or max_containers < 1:
                raise InvalidError(f"invalid max_containers {max_containers!r}: expected a positive integer")
            options = replace(options, max_workers=min(max_containers, _WORKERS_MAX))
        if options.has_exclusive_mount and (options.max_workers or 1) > 1:
            raise InvalidError("a volume with exclusive=True can be mounted by only one worker; remove max_containers, or exclusive")
        if not isinstance(image, Recipe | None):
            raise InvalidError(f"invalid image: expected an Image, not {type(image).__name__}; use Image.debian_slim()")
        if not isinstance(schedule, Period | Cron | None):
            raise InvalidError(f"invalid schedule {schedule!r}: expected a Period or a Cron")
        return replace(
            options,
            image=image or self.image,
            env=tuple(dict(self.env + secret._checked_items(env or {}, "env")).items()),
            secrets=self.secrets + secret._checked_list(secrets or ()),
            schedule=schedule or self.schedule,
            startup_timeout=self.startup_timeout if startup_timeout is None else checked_seconds("startup_timeout", startup_timeout),
            is_single_use=self.is_single_use if single_use_containers is None else bool(single_use_containers),
        )


def checked_inputs(count: object) -> int:
    if not isinstance(count, int) or count < 1:
        raise InvalidError(f"invalid max_inputs {count!r}: expected a positive integer")
    return min(count, INPUTS_MAX)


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


def checked_seconds(parameter: str, value: float) -> float:
    if not isinstance(value, (int, float)) or math.isnan(value) or not 0 < value <= 7 * 86_400:
        raise InvalidError(f"invalid {parameter} {value!r}: expected seconds, more than 0 and at most a week")
    return value
