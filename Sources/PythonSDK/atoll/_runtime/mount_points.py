"""The local directories on which an app's workers mount.

`atoll run` leaves a directory behind if another run still uses it, as the other workers do. So the app creates and removes them.
"""

import contextlib
import os
import subprocess
import sys
import threading
from collections.abc import Iterable
from pathlib import Path

from .._lifeline import Lifeline
from ..exception import InvalidError
from . import shadow, sweeper

_SWEEP_TIMEOUT_S = 10


def check(path: str) -> None:
    if not os.path.isdir(existing := shadow.nearest_existing(path)):
        raise InvalidError(f"cannot mount on {path}: {existing} is not a directory; choose another mount path")


def command_prefix(paths: Iterable[str], *, needs_namespace: bool) -> list[str]:
    """Runs a command with those mount points that this user cannot create on the real disk.

    With `needs_namespace`, the command gets a mount namespace even if there are none.
    """
    missing = [path for path in paths if shadow.is_needed(path)]
    if not missing and not needs_namespace:
        return []
    user = [] if os.geteuid() == 0 else ["--user", "--map-current-user", "--keep-caps"]
    return ["unshare", *user, "--mount", "--propagation=slave", "--", sys.executable, "-I", "-S", shadow.__file__, *missing, "--"]


class MountPoints:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._known: set[Path] = set()
        self._sweeper: tuple[subprocess.Popen[bytes], Lifeline] | None = None

    def create(self, paths: Iterable[str]) -> list[int]:
        """Returns the descriptors that the worker must inherit. The directories stay for as long as it holds them."""
        directories = [each for path in paths for each in (*reversed(Path(path).parents), Path(path))]
        if not directories:
            return []
        with self._lock:
            _, lifeline = self._sweeper = self._sweeper or _start_sweeper()
            for directory in directories:
                if directory not in self._known:
                    self._known.add(directory)
                    lifeline.send(bytes(directory) + b"\0")
                # If this user may not create it, `command_prefix` does.
                with contextlib.suppress(OSError):
                    directory.mkdir(sweeper.MARKED_MODE)
            return [lifeline.writer]

    def close(self) -> None:
        """Call after the workers have stopped."""
        if self._sweeper is not None:
            process, lifeline = self._sweeper
            lifeline.cut()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(_SWEEP_TIMEOUT_S)


def _start_sweeper() -> "tuple[subprocess.Popen[bytes], Lifeline]":
    lifeline = Lifeline()
    command = [sys.executable, "-I", "-S", sweeper.__file__]
    with lifeline.handing_over():
        # A session of its own keeps Ctrl-C from reaching it.
        return subprocess.Popen(command, stdin=lifeline.reader, stdout=subprocess.DEVNULL, start_new_session=True, cwd="/"), lifeline
