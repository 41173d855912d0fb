"""Commits, reloads and tags through a volume's mount point."""

import contextlib
import os
import warnings
from typing import Literal, TypeAlias

from . import _caveats, _mount_requests, _names
from ._aio import blocking
from ._api import decode, followers
from ._api.session import CommitOptions
from ._api.transport import JSON
from .exception import InvalidError, VolumeConflictError, VolumeMountError
from .records import Receipt

__all__ = ["VolumeMount"]

ReloadMode: TypeAlias = Literal["latest", "local", "strict"]


class VolumeMount:
    """The volume that is mounted on `path`, by any process: for example by Kubernetes, in a pod.

    The mount executes each call under its own token, so the caller needs no endpoint, token or `atoll` program.
    """

    def __init__(self, path: _names.PathLike) -> None:
        text = _names.path_text(path)
        if not text or "\0" in text:
            raise InvalidError(f"invalid mount path {text!r:.100}: expected the path of a volume's mount point")
        self.path = os.path.realpath(text)

    def __repr__(self) -> str:
        return f"VolumeMount({self.path!r})"

    @blocking
    def commit(self, *, message: str = "", wait: decode.Wait = None, if_unchanged: bool = False) -> Receipt:
        """As `Volume.commit`."""
        return decode.receipt(self._perform(commit_request(message, wait, if_unchanged)))

    @blocking
    def reload(
        self,
        *,
        mode: ReloadMode = "latest",
        max_staleness: float | None = None,
        min_version: int | Receipt | None = None,
        discard: bool = False,
    ) -> None:
        """As `Volume.reload`."""
        self._perform(reload_request(mode, max_staleness, min_version, discard))

    @blocking
    def tag(self, name: str, *, if_unchanged: bool = False, wait: Literal["followers"] | None = None, timeout: float = 120) -> Receipt:
        """Commit, and tag the resulting version. A read-only mount and a mount of a sub-path refuse this.

        If that version has commits of other clients that the mount does not show, it warns, or with `if_unchanged` raises
        `VolumeConflictError`. `wait` and `timeout` are as in `Volume.tag`.
        """
        followers.check_wait(wait, timeout)
        reply = self._send({"op": "tag_if_unchanged" if if_unchanged else "tag", "name": _names.check_tag(name)})
        receipt = decode.receipt(reply["outcome"])
        if "warning" in reply:
            warnings.warn(f"tag {name!r}: {reply['warning']}", stacklevel=2)
        if wait:
            request = {"op": "followers", "tag": name, "version": receipt.version}
            followers.wait_until_moved(name, receipt.version, timeout, lambda ms: self._send({**request, "wait_ms": ms}))
        return receipt

    def _perform(self, request: JSON) -> JSON:
        return dict(self._send(request)["outcome"])

    def _send(self, request: JSON) -> JSON:
        subject, entries = f"{request['op']} {self.path}", _mount_requests.table()
        if entries is not None and all(entry.path != self.path for entry in entries):
            mounted = f"volumes are mounted on {', '.join(entry.path for entry in entries)}" if entries else "this process sees none"
            raise VolumeMountError(f"cannot {subject}: it is not the root of a volume's mount; {mounted}")
        return _reply(self.path, request, subject)


def commit_request(message: str, wait: decode.Wait, if_unchanged: bool) -> JSON:
    return {"op": "commit", **CommitOptions(message, wait, bool(if_unchanged)).fields()}


def reload_request(mode: ReloadMode, max_staleness: float | None, min_version: int | Receipt | None, discard: bool) -> JSON:
    if mode not in ("latest", "local", "strict"):
        raise InvalidError(f"invalid mode {mode!r}: expected 'latest', 'local' or 'strict'")
    if (mode != "latest") + (max_staleness is not None) + (min_version is not None) > 1:
        raise InvalidError("pass only one of mode, max_staleness and min_version")
    request: JSON = {"op": "reload", "mode": mode, "discard": bool(discard)}
    if max_staleness is not None:
        if not (isinstance(max_staleness, (int, float)) and 0 <= max_staleness <= 86_400):
            raise InvalidError(f"invalid max_staleness {max_staleness!r}: expected 0 to 86,400 seconds")
        request.update(mode="max_staleness", max_staleness_ms=int(max_staleness * 1000))
    if min_version is not None:
        request.update(mode="min_commit", version=_names.version_number(min_version))
    return request


def perform(directory: str, request: JSON, subject: str) -> JSON:
    """The outcome of a request to the mount on `directory`."""
    return dict(_reply(directory, request, subject)["outcome"])


def _reply(directory: str, request: JSON, subject: str) -> JSON:
    reply = _mount_requests.send(directory, {**request, "take_conflicts": True}, subject)
    if "outcome" in reply:
        _warn(directory, request, reply)
        return reply
    code, cause, hint = (reply["error"][field] for field in ("code", "cause", "hint"))
    is_reload = request["op"] == "reload"
    if code == "busy":
        raise VolumeConflictError(f"cannot {subject}: there are open files preventing the operation{_open_files(directory)}")
    if code == "conflict" and request["op"] == "tag_if_unchanged":
        raise VolumeConflictError(f"cannot tag {directory}: {cause}; {hint}")
    if code == "conflict":
        advice = "call commit() first, or reload(discard=True)" if is_reload else "reload(discard=True) and make the change again"
        raise VolumeConflictError(f"cannot {subject}: {cause}; {advice}")
    raise VolumeMountError(f"cannot {subject}: {cause}" + (f"; {hint}" if hint else ""))


def _warn(directory: str, request: JSON, reply: JSON) -> None:
    """The notices are those of all commits since the last request, background commits included."""
    volume_id, outcome = reply["volume"]["id"], reply["outcome"]
    notices, _ = _caveats.split_notices("\n".join(reply.get("conflict_notices", ())))
    _caveats.warn_notices(notices)
    _caveats.warn_dropped_notices(volume_id, reply.get("dropped_conflict_notices", 0))
    # Another process may have taken this commit's notice.
    if outcome["type"] == "receipt" and not any(notice.startswith(f"v{outcome['version']} ") for notice in notices):
        _caveats.warn_conflicts(volume_id, outcome["version"], decode.receipt(outcome).conflicts)
    if request["op"] == "reload":
        _caveats.warn_outdated_files(directory, reply.get("outdated_files", ()), reply.get("outdated_file_count", 0))
    if request["op"] == "reload" and outcome.get("may_be_stale"):
        _caveats.warn_stale(f"the mount on {directory}")


def _open_files(directory: str) -> str:
    """Names a file that keeps the mount busy, as far as /proc shows one."""
    for pid in [str(os.getpid()), *filter(str.isdigit, os.listdir("/proc"))]:
        with contextlib.suppress(OSError):
            # Other workers have other mounts at the same path.
            if os.readlink(f"/proc/{pid}/ns/mnt") != os.readlink("/proc/self/ns/mnt"):
                continue
            for descriptor in os.listdir(f"/proc/{pid}/fd"):
                with contextlib.suppress(OSError):
                    target = os.readlink(f"/proc/{pid}/fd/{descriptor}")
                    if target.startswith(f"{directory}/"):
                        owner = "" if int(pid) == os.getpid() else f" in process {pid}"
                        return f": path {target.removeprefix(f'{directory}/')} is open{owner}"
    return ""
