"""The program that removes an app's mount point directories once the app's process and all its workers have ended.

It reads NUL-terminated paths until end-of-file. It runs as a script and imports only the standard library, so it starts quickly.
"""

import contextlib
import fcntl
import os
import sys

# The sticky bit has no effect on a directory that only its owner may write. It marks the directory as removable by any app.
MARKED_MODE = 0o1755


def _remove(path: str) -> None:
    """Raises if the directory is not empty or is in use: `atoll run` holds a shared lock on each of its mount points."""
    directory = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        found = os.fstat(directory)
        if found.st_mode & 0o1022 == 0o1000 and found.st_uid == os.geteuid():
            fcntl.flock(directory, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if os.path.samestat(found, os.stat(path)):
                os.rmdir(path)
    finally:
        os.close(directory)


if __name__ == "__main__":
    # Reversed, so that a directory comes before its parent.
    for name in sorted(set(sys.stdin.buffer.read().split(b"\0")), reverse=True):
        with contextlib.suppress(OSError):
            _remove(os.fsdecode(name))
