"""Runs a build command, and kills its process group if the app's process ends.

Usage: guard.py LIFELINE DIRECTORY COMMAND..., as the leader of a new group. This script imports only the standard library.
"""

import os
import signal
import subprocess
import sys
import threading


def _watch(lifeline: int) -> None:
    os.read(lifeline, 1)
    os.killpg(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    threading.Thread(target=_watch, args=(int(sys.argv[1]),), daemon=True).start()
    sys.exit(subprocess.call(sys.argv[3:], cwd=sys.argv[2]))
