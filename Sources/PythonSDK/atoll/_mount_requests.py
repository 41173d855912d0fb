"""Requests to a volume's mount, through extended attributes of its root (docs/internals/mount.md#requests-to-a-mount)."""

import contextlib
import ctypes
import errno
import functools
import json
import os
import re
import secrets
from dataclasses import dataclass
from pathlib import Path

from . import _threads
from ._api.transport import JSON
from .exception import VolumeMountError

# A shorter page is the last.
_PAGE_BYTES = 60_000
# The mount gives a commit 120 s.
_TIMEOUT_S = 180
_REFUSALS = (errno.EROFS, errno.EACCES, errno.EPERM)
_REASONS = {
    **dict.fromkeys(_REFUSALS, "permission denied on {}; use a writable mount point, as a user who may write to it"),
    **dict.fromkeys((errno.ENOTCONN, errno.ECONNABORTED), "the process of the mount on {} has exited; remount it or restart the container"),
    errno.EOPNOTSUPP: "{} takes no requests; it must be a volume's mount point, served by a current atoll program",
}


@dataclass(frozen=True)
class Entry:
    """A volume in the mount table. `label` is its name when it was mounted, or else its id. Bind mounts share a `device`."""

    path: str
    label: str
    device: str
    is_read_only: bool


def table() -> list[Entry] | None:
    """The volume mounts whose roots this process sees. None without /proc."""
    try:
        text = os.fsdecode(Path("/proc/self/mountinfo").read_bytes())
    except OSError:
        return None
    rows = [line.split(" ") for line in text.split("\n") if line]
    covered = {(row[1], row[4]) for row in rows}
    entries = []
    for number, _, device, root, path, options, *rest in rows:
        kind, source, shared_options = rest[rest.index("-") + 1 :][:3]
        if kind == "fuse.atoll" and source.startswith("volume/") and root == "/" and (number, path) not in covered:
            unescaped = re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), path)
            entries.append(Entry(unescaped, source.removeprefix("volume/"), device, "ro" in f"{options},{shared_options}".split(",")))
    return entries


def identify(directory: str, subject: str) -> JSON:
    """The volume's record. Every reply has it, and the mount refuses an empty request without contacting the cluster."""
    volume: JSON = send(directory, {}, subject)["volume"]
    return volume


def send(directory: str, request: JSON, subject: str) -> JSON:
    """The mount's reply, with `volume` and either `outcome` or `error`."""
    try:
        # Only a fatal signal interrupts these system calls, so Ctrl-C needs them on another thread.
        reply: JSON = json.loads(_threads.interruptible(lambda: _exchange(directory, request), _TIMEOUT_S, f"cannot {subject}"))
    except OSError as error:
        reason = _REASONS[error.errno].format(directory) if error.errno in _REASONS else f"{directory}: {error.strerror}"
        raise VolumeMountError(f"cannot {subject}: {reason}") from None
    return reply


def _exchange(directory: str, request: JSON) -> bytes:
    if request:
        _write_mapped_pages(directory)
    number, text = secrets.randbits(64), json.dumps(request, separators=(",", ":"))
    try:
        os.setxattr(directory, f"atoll.request.{number}", text.encode())
    except OSError as refusal:
        if refusal.errno not in _REFUSALS:
            raise
        try:
            _read_attribute(directory, f"atoll.request.{number}.{text}")
        except OSError as error:
            # An attribute's name has at most 255 bytes, which only a commit can exceed.
            raise refusal if error.errno == errno.ERANGE else error from None
    pages: list[bytes] = []
    while not pages or len(pages[-1]) == _PAGE_BYTES:
        pages.append(_read_attribute(directory, f"atoll.reply.{number}.{len(pages)}"))
    return b"".join(pages)


def _read_attribute(path: str, name: str) -> bytes:
    """`os.getxattr` first tries a small buffer, and that attempt would consume the reply."""
    page = ctypes.create_string_buffer(_PAGE_BYTES)
    count = _libc().getxattr(os.fsencode(path), name.encode(), page, ctypes.c_size_t(_PAGE_BYTES))
    if count < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return page.raw[:count]


def _write_mapped_pages(directory: str) -> None:
    """The reply reports any page that the node refuses."""
    with contextlib.suppress(OSError):
        root = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        _libc().syncfs(root)
        os.close(root)


@functools.cache
def _libc() -> ctypes.CDLL:
    library = ctypes.CDLL(None, use_errno=True)
    library.getxattr.restype = ctypes.c_ssize_t
    return library
