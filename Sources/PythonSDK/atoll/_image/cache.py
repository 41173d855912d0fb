"""The cache of build results, which a user's processes share.

An entry is a directory of generations, and a link `current` to the newest complete one. A build works in place, because a virtual
environment cannot be moved, and sets the link last. So a failed or killed build is never used.

A process locks the entry while it looks or builds, and holds a shared lock on each generation that it uses. Generations that are
neither current nor locked are removed.
"""

import contextlib
import ctypes
import fcntl
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from .. import _output
from ..exception import ImageBuildError

_LOCK_TIMEOUT_S = 2 * 3600


class Cache:
    """`checkpoint` raises to end a wait."""

    def __init__(self, checkpoint: Callable[[], None]) -> None:
        self._checkpoint = checkpoint
        self._held = contextlib.ExitStack()
        self._used: dict[tuple[str, bool], Path] = {}

    def get(self, key: str, build: Callable[[Path], None], *, force: bool, has_effects: bool = False) -> Path:
        """The directory that `build` has filled, now or earlier. It stays until `close`.

        A build that `has_effects` writes elsewhere too, so even a failed one may have undone the work of the last.
        """
        if (key, force) in self._used:
            return self._used[key, force]
        root = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache").resolve() / "atoll/images"
        for directory in (root, entry := root / key):
            directory.mkdir(0o700, parents=True, exist_ok=True)
        with _opened(entry) as lock:
            self._wait_for(lock, entry)
            try:
                if force or not (entry / "current").exists():
                    if has_effects:
                        (entry / "current").unlink(missing_ok=True)
                        os.fsync(lock)
                        self._used.pop((key, False), None)
                    generation = Path(tempfile.mkdtemp(prefix="build-", dir=entry))
                    build(generation)
                    # After a power failure, the link must not lead to empty files.
                    ctypes.CDLL(None).syncfs(lock)
                    (entry / "current").unlink(missing_ok=True)
                    (entry / "current").symlink_to(generation.name)
                current = self._used[key, force] = (entry / "current").resolve()
                fcntl.flock(self._held.enter_context(_opened(current)), fcntl.LOCK_SH)
                return current
            finally:
                _remove_unused(entry)

    def close(self) -> None:
        self._held.close()

    def _wait_for(self, lock: int, entry: Path) -> None:
        if _try_lock(lock):
            return
        _output.status("waiting for another process that builds the same image")
        deadline = time.monotonic() + _LOCK_TIMEOUT_S
        while not _try_lock(lock):
            if time.monotonic() > deadline:
                raise ImageBuildError(f"cannot build the image: another process has locked {entry} for {_LOCK_TIMEOUT_S} s; stop it")
            self._checkpoint()
            time.sleep(0.1)


@contextlib.contextmanager
def _opened(directory: Path) -> Iterator[int]:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield descriptor
    finally:
        # A forked child would otherwise keep the lock.
        fcntl.flock(descriptor, fcntl.LOCK_UN)
        os.close(descriptor)


def _try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _remove_unused(entry: Path) -> None:
    for generation in set(entry.glob("build-*")) - {(entry / "current").resolve()}:
        with _opened(generation) as descriptor:
            if _try_lock(descriptor):
                shutil.rmtree(generation, ignore_errors=True)
