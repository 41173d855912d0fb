"""Volumes: replicated to every region, with changes published by commits."""

import dataclasses
from collections.abc import Generator, Mapping, Sequence
from typing import ClassVar, Literal

from . import _mounts, _names, _unsupported
from ._aio import Blocking, Context, Immediate, Stream, blocking, immediate
from ._api import decode
from ._api.files import Files
from ._api.session import CommitOptions
from ._api.transport import JSON
from ._batch import BatchUpload
from ._binding import creation_fields
from ._copy import Copy
from ._handle import Handle
from ._objects import Objects
from ._output import ProgressCallback
from .client import Client
from .exception import InvalidError, ResourceExhaustedError
from .records import Change, Conflict, FileEntry, FileEntryType, Receipt, Version

__all__ = ["BatchUpload", "FileEntry", "FileEntryType", "Volume"]


class Volume(Handle):
    """A file system with local reads and writes in every region.

    A mount shows a snapshot and its own changes. `commit` publishes those changes, and `reload` brings in other mounts' commits.
    """

    _kind = "volume"
    objects: ClassVar["Objects[Volume]"]

    @staticmethod
    def from_name(
        name: str,
        *,
        environment_name: str | None = None,
        create_if_missing: bool = False,
        version: int | None = None,
        create_options: Mapping[str, Mapping[str, object]] | None = None,
        client: Client | None = None,
    ) -> "Volume":
        """A lazy handle. A missing volume raises `NotFoundError` at first use, unless `create_if_missing` is set."""
        return Volume._named(name, environment_name, create_if_missing, client, _fields(version, create_options))

    @Immediate
    @staticmethod
    def ephemeral(
        client: Client | None = None,
        environment_name: str | None = None,
        version: int | None = None,
        create_options: Mapping[str, Mapping[str, object]] | None = None,
    ) -> "Context[Volume]":
        """An empty volume that is deleted when the `with` block or the process ends."""
        return Context(Volume._ephemeral(client, environment_name, _fields(version, create_options)))

    @Blocking
    @staticmethod
    def rename(old_name: str, new_name: str, *, client: Client | None = None, environment_name: str | None = None) -> None:
        """The id stays, so mounts and hydrated handles keep working."""
        Volume.objects._rename(old_name, new_name, environment_name, client)

    @Blocking
    @staticmethod
    def delete(name: str, client: Client | None = None, environment_name: str | None = None) -> None:
        """Deprecated: `Volume.objects.delete(name)`."""
        _unsupported.deprecated("Volume.delete()", "Volume.objects.delete()", stacklevel=4)
        Volume.objects.delete(name, client=client, environment_name=environment_name)

    @Blocking
    @staticmethod
    def lookup(
        label: str,
        namespace: object = None,
        client: Client | None = None,
        environment_name: str | None = None,
        create_if_missing: bool = False,
    ) -> "Volume":
        """Deprecated: `from_name(label).hydrate()`."""
        return Volume._lookup(label, client, environment_name, create_if_missing)

    @blocking
    def hydrate(self, client: Client | None = None) -> "Volume":
        """Find or create the volume now."""
        self._record(client)
        return self

    def read_only(self) -> "Volume":
        """A handle that mounts read-only and also refuses uploads, copies and removals."""
        if self._options != _mounts.MountOptions(version=self._options.version) and not self._refuses_writes:
            raise InvalidError("read_only() cannot be combined with with_mount_options(); pass read_only=True there instead")
        volume = self._with(dataclasses.replace(self._options, read_only=True))
        volume._refuses_writes = True
        return volume

    def at(self, version: int | Receipt | Version) -> "Volume":
        """A read-only handle to a past version, for reading, listing and mounting."""
        return self._with(dataclasses.replace(self._options, version=_number(version)))

    @immediate
    def iterdir(self, path: _names.PathLike, *, recursive: bool = True) -> Stream[FileEntry]:
        """The entries below a directory, or the entry of a file, from one version. Paths are relative to the volume's root."""
        remote = _names.normal_path(path)
        if _names.path_text(path).endswith("*"):
            raise InvalidError(f"invalid path {remote!r}: a Volume takes no glob; list the directory with recursive=True instead")

        def entries() -> Generator[FileEntry, None, None]:
            for found, attributes in self._files().walk(remote, None if recursive else 1):
                yield decode.entry(attributes, found[1:])

        return Stream(entries())

    @blocking
    def listdir(self, path: _names.PathLike, *, recursive: bool = False) -> list[FileEntry]:
        """As `iterdir`, sorted by path, and not recursive by default."""
        return sorted(self.iterdir(path, recursive=recursive), key=lambda entry: entry.path)

    @immediate
    def batch_upload(
        self, force: bool = False, *, message: str = "", wait: decode.Wait = None, progress_cb: ProgressCallback | None = None
    ) -> BatchUpload:
        """Upload files as one commit. Without `force`, an existing file raises `FileExistsError` and nothing is stored."""
        self._check_writable()
        return BatchUpload(self, force, CommitOptions(message, wait), progress_cb)

    @blocking
    def remove_file(self, path: _names.PathLike, recursive: bool = False) -> None:
        remote = _names.normal_path(path)
        self._writable_files().remove(remote, recursive=recursive)

    @blocking
    def copy_files(self, src_paths: Sequence[_names.PathLike], dst_path: _names.PathLike, recursive: bool = False) -> None:
        """Copy within the volume by the rules of `cp`, as one commit. Missing directories are created. No content is transferred."""
        copy = Copy(src_paths, dst_path, recursive)
        files = self._writable_files()
        if recursive and files.record.version == 1:
            raise ValueError(f"cannot copy recursively in {files.record.label}: it has version 1; copy files, or use a version 2 volume")
        files.change(lambda session: copy.stage(files, session))

    @blocking
    def commit(self, *, message: str = "", wait: decode.Wait = None, if_unchanged: bool = False) -> Receipt:
        """Publish the changes made in this process's mount, including those to files that are still open. The mount's view stays.

        `wait` is "local", "majority", "all" or a list of regions. With `if_unchanged`, a concurrent commit to the same files raises
        `VolumeConflictError` instead of losing.
        """
        fields = CommitOptions(message, wait, if_unchanged).fields()
        arguments = [f"--{name}={fields[name]}" for name in ("message", "wait") if fields.get(name)]
        return decode.receipt(self._in_mount("commit", arguments + ["--if-unchanged"] * if_unchanged))

    @blocking
    def reload(
        self,
        *,
        mode: Literal["latest", "local", "strict"] = "latest",
        max_staleness: float | None = None,
        min_version: int | Receipt | None = None,
        discard: bool = False,
    ) -> None:
        """Show other mounts' commits in this process's mount. Open files keep their old content, or with "strict" prevent the reload.

        A reload never commits: uncommitted changes raise `VolumeConflictError`, unless `discard` drops them.
        """
        if mode not in ("latest", "local", "strict"):
            raise InvalidError(f"invalid mode {mode!r}: expected 'latest', 'local' or 'strict'")
        if max_staleness is not None and not (isinstance(max_staleness, (int, float)) and 0 <= max_staleness <= 86_400):
            raise InvalidError(f"invalid max_staleness {max_staleness!r}: expected 0 to 86,400 seconds")
        arguments = [] if mode == "latest" else [f"--{mode}"]
        arguments += [] if max_staleness is None else [f"--max-staleness={max_staleness}"]
        arguments += [] if min_version is None else [f"--min-commit={_number(min_version)}"]
        if len(arguments) > 1:
            raise InvalidError("pass only one of mode, max_staleness and min_version")
        self._in_mount("reload", arguments + ["--discard"] * discard)

    @blocking
    def history(self, limit: int = 100) -> list[Version]:
        """The newest versions first; `limit` is at most 10,000."""
        return [decode.version(value) for value in self._query("history", limit=_limit(limit))["versions"]]

    @blocking
    def diff(self, old: int | Receipt | Version, new: int | Receipt | Version) -> list[Change]:
        outcome = self._query("diff", source=_number(old), target=_number(new), limit=100_000)
        if outcome["truncated"]:
            raise ResourceExhaustedError("the versions differ in more than 100,000 paths; compare their listings with at() instead")
        return [decode.change(value) for value in outcome["changes"]]

    @blocking
    def conflicts(self, limit: int = 100) -> list[Conflict]:
        """Unresolved conflicts, oldest first. `at(conflict.losing_version)` reads the content that lost."""
        return [decode.conflict(value) for value in self._query("conflicts", limit=_limit(limit))["conflicts"]]

    @blocking
    def resolve_conflict(self, conflict: Conflict | int) -> None:
        """Accept the winning content and remove the conflict from the list."""
        index = conflict.index if isinstance(conflict, Conflict) else _names.check_number(conflict, "conflict index", 1)
        files = self._writable_files()
        if index is not None:
            files.in_session(lambda session: session.perform("resolve_conflict", index=index), is_safe=False)

    @blocking
    def rollback(self, version: int | Receipt | Version) -> Receipt:
        """Commit a new version with the content of a past one."""
        number = _number(version)
        return decode.receipt(self._writable_files().in_session(lambda session: session.perform("rollback", to=number), is_safe=False))

    def _check_writable(self) -> None:
        if self._refuses_writes or self._options.version is not None:
            method = "read_only()" if self._refuses_writes else "at()"
            raise InvalidError(f"Read-only Volume can not be written to; use the handle on which {method} was called")

    def _writable_files(self) -> Files:
        self._check_writable()
        return self._files()

    def _query(self, operation: str, **fields: int) -> JSON:
        return self._files().in_session(lambda session: session.perform(operation, timeout=30, headers=None, **fields), read_only=True)

    def _in_mount(self, verb: str, arguments: list[str]) -> JSON:
        return _mounts.command(self._record(), self._options, self._binding.connect(), verb, arguments)


Volume.objects = Objects(Volume)


def _fields(version: int | None, create_options: Mapping[str, Mapping[str, object]] | None) -> dict[str, object]:
    options = dict(create_options or {})
    fields = creation_fields(options.pop("experimental_options", None), version=version)
    if options:
        raise InvalidError(f"unknown key {next(iter(options))!r} in create_options; expected {{'experimental_options': {{...}}}}")
    return fields


def _limit(limit: int) -> int:
    return _names.check_number(limit, "limit", 1, 10_000)


def _number(version: int | Receipt | Version) -> int:
    number = version.version if isinstance(version, (Receipt, Version)) else version
    if type(number) is not int or not 0 <= number < 2**63:
        raise InvalidError(f"invalid version {version!r}: expected a version number, a Receipt or a Version")
    return number
