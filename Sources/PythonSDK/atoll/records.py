"""Plain values that the SDK returns."""

import enum
from dataclasses import dataclass, field
from datetime import datetime


class FileEntryType(enum.IntEnum):
    UNSPECIFIED = 0
    FILE = 1
    DIRECTORY = 2
    SYMLINK = 3
    FIFO = 4
    SOCKET = 5


@dataclass(frozen=True)
class FileEntry:
    """One entry of a listing. `mtime` is in seconds since 1970."""

    path: str
    type: FileEntryType
    mtime: int
    size: int


@dataclass(frozen=True)
class VolumeInfo:
    """Facts about a file system. An ephemeral one has no name."""

    name: str | None
    created_at: datetime
    created_by: str


@dataclass(frozen=True)
class Conflict:
    """A path that two commits changed. The later commit won; the other content is in `losing_version`.

    If no content was lost, as when a removed file was written again, `index` and `losing_version` are None and only the receipt has it.
    """

    index: int | None
    path: str
    reason: str
    losing_version: int | None
    size: int


@dataclass(frozen=True)
class Receipt:
    """The result of a commit. If nothing was staged, `changes` is 0 and `version` is the newest one."""

    version: int
    digest: str
    changes: int
    conflicts: tuple[Conflict, ...]
    complete_regions: tuple[str, ...]


@dataclass(frozen=True)
class Version:
    """One commit in a volume's history. `tags` are those that it had when it was listed, and do not affect equality."""

    version: int
    time: datetime
    region: str
    message: str
    digest: str
    changes: int
    tags: tuple[str, ...] = field(default=(), compare=False)


@dataclass(frozen=True)
class Change:
    """A difference between two versions. `kind` is added, removed, modified or renamed."""

    kind: str
    path: str
    size: int
    renamed_from: str | None = None
