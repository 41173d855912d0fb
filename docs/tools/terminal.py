"""A terminal for a page's shell, because commands print tables differently to a pipe. It divides the output among the steps."""

import contextlib
import os
import re
import sys
import termios
import threading
from collections.abc import Callable

ROWS, COLUMNS = 50, 140
# The shell writes the first mark before a step, and the second after it.
START = r"printf '\036start\036'"
END = r"printf '\036end %s\036'"
STEP = re.compile(rb".*\x1estart\x1e(.*?)\x1eend (\d+)\x1e", re.DOTALL)
MARK = re.compile(rb"\x1e[a-z0-9 ]*\x1e")
ESCAPE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")


def as_seen(output: bytes) -> str:
    """Returns the text that stays on the screen. Of a line that was redrawn, as a progress bar is, that is its last state."""
    lines = ESCAPE.sub("", output.decode(errors="replace").replace("\r\r\n", "\n").replace("\r\n", "\n")).split("\n")
    return "\n".join(line.rpartition("\r")[2] for line in lines)


class Terminal:
    """Copies all output to stdout. After each step, writes a line with `yes` or `no` to the pipe `answers`, as `accept` decides."""

    def __init__(self, accept: Callable[[int, str], bool]) -> None:
        self.accept = accept
        self.screen, self.device = os.openpty()
        self.answers, self.reply = os.pipe()
        termios.tcsetwinsize(self.device, (ROWS, COLUMNS))
        # Another user's `>/dev/stderr` opens it again.
        os.fchmod(self.device, 0o666)
        self.reader = threading.Thread(target=self.relay, daemon=True)
        self.reader.start()

    def relay(self) -> None:
        pending = b""
        # Reading fails once no process has the terminal open.
        with contextlib.suppress(OSError):
            while data := os.read(self.screen, 65536):
                sys.stdout.buffer.write(MARK.sub(b"", data).replace(b"\r\n", b"\n"))
                sys.stdout.buffer.flush()
                pending += data
                if b"\x1eend" in pending and (step := STEP.match(pending)):
                    pending = pending[step.end() :]
                    os.write(self.reply, b"yes\n" if self.accept(int(step[2]), as_seen(step[1])) else b"no\n")

    def close(self) -> None:
        os.close(self.device)
        self.reader.join(1)
