"""Converts between the API's JSON and the SDK's records."""

import base64
import re
from collections.abc import Sequence
from datetime import datetime, timedelta, timezone
from typing import TypeAlias

from ..exception import InvalidError
from ..records import Change, Conflict, DeletedFileSystem, FileEntry, FileEntryType, Receipt, Snapshot, Version
from .transport import JSON

Wait: TypeAlias = str | Sequence[str] | None

EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
# A node appends this to the message of a commit that has an idempotency key.
_REQUEST_MARKER = re.compile(r"(?:\A| )\(request [0-9a-f]{16}\)\Z")
_TYPES = {
    "file": FileEntryType.FILE,
    "dir": FileEntryType.DIRECTORY,
    "link": FileEntryType.SYMLINK,
    "fifo": FileEntryType.FIFO,
    "socket": FileEntryType.SOCKET,
}


def path(value: JSON, name: str = "path") -> str:
    """Bytes that are not UTF-8 become surrogates, as in `os.listdir`."""
    if name in value:
        return str(value[name])
    return base64.b64decode(value[f"{name}_b64"]).decode(errors="surrogateescape")


def path_field(name: str, text: str) -> JSON:
    try:
        text.encode()
    except UnicodeEncodeError:
        return {f"{name}_b64": base64.b64encode(text.encode(errors="surrogateescape")).decode()}
    return {name: text}


def wait_text(wait: Wait) -> str | None:
    if wait is None:
        return None
    words = [wait] if isinstance(wait, str) else wait
    if not isinstance(words, Sequence) or not words or not all(isinstance(word, str) and word and word.isprintable() for word in words):
        raise InvalidError(f"invalid wait {wait!r:.100}: expected 'local', 'majority', 'all', or a list of regions")
    return ",".join(words)


def moment(nanoseconds: int) -> datetime:
    return EPOCH + timedelta(microseconds=nanoseconds // 1000)


def timestamp(text: str) -> datetime:
    """Parses RFC 3339. Before Python 3.11, `fromisoformat` takes neither "Z" nor a fraction of any length."""
    return datetime.fromisoformat(re.sub(r"\.\d+", lambda fraction: fraction[0].ljust(7, "0")[:7], text).replace("Z", "+00:00"))


def entry(value: JSON, shown_path: str) -> FileEntry:
    return FileEntry(shown_path, _TYPES.get(value["type"], FileEntryType.UNSPECIFIED), value["mtime_ns"] // 10**9, value["size"])


def conflict(value: JSON) -> Conflict:
    # The API reports 0 for a conflict that is not listed, and for one that keeps no version.
    return Conflict(value["index"] or None, path(value), value["reason"], value["losing_version"] or None, value["size"])


def receipt(value: JSON) -> Receipt:
    conflicts = tuple(conflict(item) for item in value["conflicts"])
    return Receipt(value["version"], value["digest"], value["changes"], conflicts, tuple(value["complete_regions"]))


def version(value: JSON) -> Version:
    message = _REQUEST_MARKER.sub("", value["message"])
    tags = tuple(value["tags"])
    return Version(value["version"], moment(value["time_ns"]), value["region"], message, value["digest"], value["changes"], tags)


def snapshot(value: JSON) -> Snapshot:
    created = moment(value["created_at_ns"])
    expires = None if value["expires_at_ns"] is None else moment(value["expires_at_ns"])
    return Snapshot(
        value["name"], value["version"], created, value["created_by"], value["scheduled"], value["files"], value["bytes"], expires
    )


def deleted_file_system(value: JSON) -> DeletedFileSystem:
    deleted, expires = moment(value["deleted_at_ns"]), moment(value["expires_at_ns"])
    return DeletedFileSystem(value["id"], value["name"], deleted, value["deleted_by"], expires)


def change(value: JSON) -> Change:
    return Change(value["kind"], path(value), value["size"], path(value, "from") if value["kind"] == "renamed" else None)
