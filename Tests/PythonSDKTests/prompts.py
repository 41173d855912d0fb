"""Answers a command's confirmation on a terminal."""

import os
import pty
import subprocess


def confirm_after(meanwhile, arguments, variables):
    """Calls `meanwhile` while the prompt is open, answers yes, and returns the exit code."""
    keyboard, terminal = pty.openpty()
    command = [os.environ["ATOLL_BINARY"], *map(str, arguments)]
    with subprocess.Popen(command, env=variables, stdin=terminal, stderr=terminal) as process, open(keyboard, "r+b", 0) as user:
        os.close(terminal)
        screen = b""
        while b"[y/N]" not in screen:
            screen += user.read(4096)
        meanwhile()
        user.write(b"y\n")
        return process.wait(180)
