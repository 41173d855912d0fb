"""Finds the mount that a volume's `commit` or `reload` applies to."""

from . import _mount_requests, _mounts, _process
from ._binding import Binding, active_client
from .exception import VolumeMountError


def find(binding: Binding, options: _mounts.MountOptions, verb: str) -> tuple[str, str]:
    """The mount point, and the subject for errors. This process's own mounts take precedence over others that it sees."""
    # Without a cluster to query, as in a pod, resolving the handle would fail or start a local cluster.
    if _mounts.active or binding.is_anonymous or active_client(binding.client)._has_cluster():
        binding.resolve()
    subject = f"{verb} {binding.record.label}" if binding.record else f"{verb} Volume {binding.name or binding.id!r}"
    directory = _own(binding.record.id, options, verb, subject) if binding.record else None
    # A function uses only the mounts that it declares, and a handle to a past version must not change a live mount.
    if directory is None and not _process.is_worker and options.version is None:
        directory = _external(binding, options, subject)
    if directory is None:
        advice = "call this in a function that mounts it or inside mount(), or use VolumeMount(path)"
        raise VolumeMountError(f"cannot {subject}: it is not mounted here; {advice}")
    return directory, subject


def _own(id: str, options: _mounts.MountOptions, verb: str, subject: str) -> str | None:
    """A handle means the mount that has its options, or else the volume's only mount."""
    mounts = {path: source.options for path, source in _mounts.active.copy().items() if source.record.id == id}
    paths = [path for path in mounts if mounts[path] == options] or list(mounts)
    if not paths:
        return None
    if len(paths) > 1:
        raise VolumeMountError(f"cannot {subject}: this process has mounted it on {' and '.join(paths)}; mount it once")
    directory, mounted_with = paths[0], mounts[paths[0]]
    if mounted_with.version is not None:
        raise VolumeMountError(f"cannot {subject}: {directory} shows the fixed version {mounted_with.version}; mount it without at()")
    if mounted_with.read_only and verb == "commit":
        raise VolumeMountError(f"cannot {subject}: it is mounted read-only on {directory}")
    return directory


def _external(binding: Binding, options: _mounts.MountOptions, subject: str) -> str | None:
    """A read-only handle means a read-only mount. Any other means the writable mount, or else the only one."""
    record = binding.record
    id = record.id if record else binding.id
    labels = {binding.name, record and (record.name or record.id)} - {None}
    environment = active_client(binding.client)._resolve_environment(binding.environment).removeprefix("default/")
    entries = [entry for entry in _mount_requests.table() or [] if not labels or entry.label in labels]
    for is_read_only in (True,) if options.read_only else (False, True):
        by_device: dict[str, str] = {}
        failure: VolumeMountError | None = None
        for entry in entries:
            if entry.is_read_only == is_read_only and entry.device not in by_device:
                try:
                    volume = _mount_requests.identify(entry.path, subject)
                except VolumeMountError as error:
                    # Without a name, every mount is asked. A broken one of another volume must not hide the right one.
                    if labels:
                        raise
                    failure = error
                    continue
                if volume["id"] == id if id else volume["environment"] == environment:
                    by_device[entry.device] = entry.path
        paths = list(by_device.values())
        if len(paths) > 1:
            raise VolumeMountError(f"cannot {subject}: it is mounted on {' and '.join(paths)}; choose one with VolumeMount(path)")
        if paths:
            return paths[0]
        if failure:
            raise failure
    return None
