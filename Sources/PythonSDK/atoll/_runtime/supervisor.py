"""The program that `atoll run` starts for a worker.

It forks the process that runs the function. When that process exits or the lifeline closes, it kills the process and all that it started.
It runs no user code, so this works even while a function holds the GIL.
"""

import contextlib
import ctypes
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import NoReturn

from . import executor

# prctl(2)
_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
# Processes in other groups get this long to end by themselves. The function's own mounts and ephemeral file systems need that.
_GRACE_S = 3
_KILL_TIMEOUT_S = 5


def main() -> None:
    channel, lifeline, *held = map(int, sys.argv[1:])
    os.set_inheritable(channel, False)
    _prctl(_PR_SET_CHILD_SUBREAPER, 1)
    # The child creates this directory only if it mounts a bucket.
    scratch = os.path.join(tempfile.gettempdir(), f"atoll-worker-{os.urandom(8).hex()}")
    child = os.fork()
    if child == 0:
        os.setpgid(0, 0)
        _prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
        for descriptor in (lifeline, *held):
            os.close(descriptor)
        executor.serve(channel, scratch)
        return
    os.close(channel)
    _supervise(child, lifeline, scratch)


def _supervise(child: int, lifeline: int, scratch: str) -> NoReturn:
    def kill(*signal_arguments: object) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(child, signal.SIGKILL)

    def watch() -> None:
        os.read(lifeline, 1)
        kill()

    # Both processes set the group, because either may run first.
    with contextlib.suppress(OSError):
        os.setpgid(child, child)
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, kill)
    threading.Thread(target=watch, daemon=True).start()
    # Orphans are reaped. The child is not, so that no other process can take the group's number.
    while (ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)) is not None and ended.si_pid != child:
        os.waitpid(ended.si_pid, 0)
    assert ended is not None
    kill()
    _end_orphans(child)
    os.waitpid(child, 0)
    shutil.rmtree(scratch, ignore_errors=True)
    os._exit(ended.si_status if ended.si_code == os.CLD_EXITED else 128 + ended.si_status)


def _end_orphans(child: int) -> None:
    """Killing an orphan makes this process the parent of its children."""
    start = time.monotonic()
    while (orphans := _children() - {child}) and (waited := time.monotonic() - start) < _GRACE_S + _KILL_TIMEOUT_S:
        for orphan in orphans:
            with contextlib.suppress(OSError):
                if waited > _GRACE_S:
                    os.kill(orphan, signal.SIGKILL)
                os.waitpid(orphan, os.WNOHANG)
        time.sleep(0.05)


def _children() -> set[int]:
    found = set()
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError):
            # The parent is the second field after the parenthesized name.
            if int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                found.add(int(pid))
    return found


def _prctl(option: int, value: int) -> None:
    ctypes.CDLL(None).prctl(option, *map(ctypes.c_ulong, (value, 0, 0, 0)))
