"""The program that `atoll run` starts for a worker.

It forks the process that runs the function, and kills that process's group when it exits or the lifeline closes. It runs no user code,
so this works even while a function holds the GIL.
"""

import contextlib
import os
import signal
import sys
import threading
from typing import NoReturn

from . import executor


def main() -> None:
    channel, lifeline = int(sys.argv[1]), int(sys.argv[2])
    os.set_inheritable(channel, False)
    child = os.fork()
    if child == 0:
        os.setpgid(0, 0)
        os.close(lifeline)
        executor.serve(channel)
        return
    os.close(channel)
    _supervise(child, lifeline)


def _supervise(child: int, lifeline: int) -> NoReturn:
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
    # Without reaping it, so that no other process can take the group's number.
    ended = os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT)
    kill()
    assert ended is not None
    os._exit(ended.si_status if ended.si_code == os.CLD_EXITED else 128 + ended.si_status)
