"""Stops a process for a while."""

import contextlib
import os
import signal
from pathlib import Path

from clusters import wait_for


@contextlib.contextmanager
def paused(pid):
    """SIGSTOP reaches a process's threads one by one, so this waits for all of them."""

    def is_stopped():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return all((task / "stat").read_text().rpartition(") ")[2][0] == "T" for task in Path(f"/proc/{pid}/task").iterdir())

    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for(is_stopped)
        yield
    finally:
        os.kill(pid, signal.SIGCONT)
