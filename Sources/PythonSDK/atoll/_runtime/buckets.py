"""A worker's bucket mounts.

They are in the worker's mount namespace and rclone is in its process group, so both end with the worker.
The function's timeout bounds every wait here.
"""

import contextlib
import fcntl
import functools
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import httpx

from ..cloud_bucket_mount import CloudBucketMount
from ..exception import ExecutionError
from . import shadow, sweeper
from .rclone import Rclone

_POLL_S = 0.02
_UPLOAD_ATTEMPTS = 2
_MOUNT_OPTIONS = (
    # Without a write cache, rclone cannot seek or append, and a fork ends the upload of every open file.
    "--vfs-cache-mode=writes",
    "--vfs-cache-max-age=10s",
    "--vfs-cache-poll-interval=10s",
    "--cache-dir=cache",
    # vfs/forget does not invalidate the kernel's cache.
    "--attr-timeout=0",
    "--poll-interval=0",
    "--allow-non-empty",
    "--rc",
    # From rclone 1.74, vfs/forget and vfs/refresh need this. Only this user can reach the socket, whose directory has mode 0700.
    "--rc-no-auth",
    # The directory's real path may exceed the 107 bytes of a socket address.
    "--rc-addr=unix:///proc/self/cwd/control",
)


class BucketMounts:
    """`scratch` is a directory for the write caches. The supervisor removes it."""

    def __init__(self, buckets: Sequence[tuple[str, CloudBucketMount]], scratch: str) -> None:
        self._buckets = buckets
        self._scratch = scratch
        self._mounts: dict[str, _Mount] = {}
        if buckets:
            os.mkdir(scratch, 0o700)

    @contextlib.contextmanager
    def during_call(self) -> Iterator[None]:
        """Shows the buckets' current content. The end of the block waits for uploads, even after an exception."""
        with contextlib.ExitStack() as stack:
            for path, bucket in self._buckets:
                if path in self._mounts and not self._mounts[path].refresh():
                    self._mounts.pop(path).close()
                if path not in self._mounts:
                    self._mounts[path] = _Mount(bucket, path, self._scratch)
                stack.push(functools.partial(self._flush, path))
            yield

    def _flush(self, path: str, raised: type[BaseException] | None, *_: object) -> None:
        try:
            self._mounts[path].flush()
        except Exception as error:
            # Discard the write cache, or rclone would upload a failed call's files at some later time.
            self._mounts.pop(path).close()
            if raised is None:
                raise
            print(f"warning: {error}", file=sys.stderr)


class _Mount:
    def __init__(self, bucket: CloudBucketMount, path: str, scratch: str) -> None:
        self._path = os.path.realpath(path)
        self._label = f"bucket {bucket.bucket_name}"
        subject = f"mount {self._label} on {path}"
        self._rclone = Rclone(bucket, subject)
        with contextlib.ExitStack() as stack:
            directory = stack.enter_context(tempfile.TemporaryDirectory(dir=scratch))
            stack.enter_context(_locked(self._path))
            # fusermount3 requires a mount point that this user may write.
            stack.enter_context(shadow.tmpfs(self._path))
            device = os.stat(self._path).st_dev
            self._log = Path(directory, "log")
            command = self._rclone.command("mount", *_MOUNT_OPTIONS, f"--read-only={bool(bucket.read_only)}", self._rclone.remote, path)
            with self._log.open("ab") as log:
                self._process = subprocess.Popen(command, env=self._rclone.variables, cwd=directory, stdout=log, stderr=log)
            stack.callback(self._process.wait)
            stack.callback(self._process.kill)
            while os.stat(self._path).st_dev == device:
                if self._process.poll() is not None:
                    raise self._rclone.error(subject, self._logged(""))
                time.sleep(_POLL_S)
            stack.callback(shadow.detach, self._path)
            transport = httpx.HTTPTransport(uds=f"/proc/{self._process.pid}/cwd/control")
            self._control = stack.enter_context(httpx.Client(transport=transport, trust_env=False, timeout=None))
            self._metadata = Path(self._request("vfs/stats")["diskCache"]["pathMeta"])
            self.close = stack.pop_all().close

    def refresh(self) -> bool:
        """Drop the cached listings, and the log of earlier calls. False if the bucket must be mounted again instead."""
        if self._process.poll() is not None:
            return False
        os.truncate(self._log, 0)
        self._request("vfs/forget")
        # rclone keeps the listings above a directory that mkdir(2) created, because S3 does not store it.
        if self._request("vfs/stats")["metadataCache"] == {"dirs": 1, "files": 0}:
            return True
        if not any(Path(path).is_relative_to(self._path) for path in _open_files()):
            return False
        # Listing every key is slow, but mounting again would break the open files.
        return set(self._request("vfs/refresh", recursive="true")["result"].values()) == {"OK"}

    def flush(self) -> None:
        """Wait until every modified file is in the bucket."""
        self._drain_queue()
        # An empty queue is not enough: rclone queues a file on FUSE_RELEASE, which may arrive after close(2) has returned.
        while dirty := self._dirty_files():
            subject = f"upload {min(dirty)} to {self._label}"
            if failure := self._logged("Release error"):
                raise self._rclone.error(subject, failure)
            if dirty <= _open_files():
                raise ExecutionError(f"cannot {subject}: the file is still open; close it before the function returns")
            time.sleep(_POLL_S)
            self._drain_queue()

    def _drain_queue(self) -> None:
        # rclone also counts the attempts that it cancelled because the function changed the file again.
        earlier_tries: dict[int, int] = {}
        while queue := self._request("vfs/queue")["queue"]:
            for upload in queue:
                attempts = upload["tries"] - earlier_tries.setdefault(upload["id"], upload["tries"])
                if upload["uploading"]:
                    continue
                if attempts >= _UPLOAD_ATTEMPTS:
                    raise self._rclone.error(f"upload {self._path}/{upload['name']} to {self._label}", self._logged("failed to upload"))
                if attempts == 0 and upload["expiry"] > 0:
                    # Skip the write-back delay, but not the backoff. The request fails if the upload has finished meanwhile.
                    with contextlib.suppress(ExecutionError):
                        self._request("vfs/queue-set-expiry", id=upload["id"], expiry=-1)
            time.sleep(_POLL_S)

    def _dirty_files(self) -> set[str]:
        records = (Path(folder, name) for folder, _, names in os.walk(self._metadata) for name in names)
        return {f"{self._path}/{record.relative_to(self._metadata)}" for record in records if _is_dirty(record)}

    def _logged(self, text: str) -> str:
        return "\n".join(line for line in self._log.read_text(errors="replace").splitlines() if text in line)

    def _request(self, command: str, **parameters: object) -> Any:
        try:
            return self._control.post(f"http://localhost/{command}", json=parameters).raise_for_status().json()
        except httpx.HTTPError as error:
            raise ExecutionError(f"the rclone mount of {self._label} failed, and its last changes may be lost: {error}") from None


@contextlib.contextmanager
def _locked(mount_point: str) -> Iterator[None]:
    """Keeps another app's sweeper from removing the directory, which would detach the mount."""
    os.makedirs(mount_point, sweeper.MARKED_MODE, exist_ok=True)
    descriptor = os.open(mount_point, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH)
        yield
    finally:
        os.close(descriptor)


def _is_dirty(record: Path) -> bool:
    """rclone marks a file's cache record at the first write, and clears the mark after the upload."""
    try:
        return bool(json.loads(record.read_bytes())["Dirty"])
    except FileNotFoundError:
        return False
    except ValueError:
        # rclone is rewriting the record.
        return True


def _open_files() -> set[str]:
    """The paths that are open, memory-mapped or a working directory in this mount namespace."""
    paths: set[str] = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if os.readlink(f"/proc/{pid}/ns/mnt") == os.readlink("/proc/self/ns/mnt"):
                for link in (Path(f"/proc/{pid}/cwd"), *Path(f"/proc/{pid}/fd").iterdir(), *Path(f"/proc/{pid}/map_files").iterdir()):
                    with contextlib.suppress(OSError):
                        paths.add(os.readlink(link))
    return paths
