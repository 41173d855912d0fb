"""The system calls that read and lock an open file. None of the readers calls `stat`, which would refresh the kernel's size."""

import contextlib
import errno
import mmap
import os
import select
import subprocess
import sys

from mounts import MIB

PAGE = mmap.PAGESIZE
#: Each call takes another path through the kernel. "direct" needs a descriptor with O_DIRECT; see `flags_for`.
READ_CALLS = ["read", "direct", "sendfile", "splice", "copy_file_range"]


@contextlib.contextmanager
def opened_files():
    """Yields a function like `os.open`. Its descriptors are closed when the block ends, and errors of `close` are ignored."""
    numbers = []

    def open_file(path, flags, **options):
        numbers.append(os.open(path, flags, 0o644, **options))
        return numbers[-1]

    try:
        yield open_file
    finally:
        for number in numbers:
            with contextlib.suppress(OSError):
                os.close(number)


def outcome(function, *arguments):
    """Returns the function's result, or the name of its errno."""
    try:
        return function(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def identify(content, **known):
    """Returns the name of the known content that equals `content`, or a short description. The name of an errno passes through."""
    if isinstance(content, str):
        return content
    return next((name for name, value in known.items() if value == content), f"{len(content)} other bytes, {content.count(0)} of them zero")


def assert_all(results, expected):
    """Every value of {case: result} must be `expected`. The failure lists the other cases."""
    wrong = [f"{case}: {result}" for case, result in results.items() if result != expected]
    assert results and not wrong, "\n".join([f"{len(wrong)} of {len(results)} cases are not {expected!r}:", *wrong])


def flags_for(call):
    return os.O_DIRECT if call == "direct" else 0


def drop_pages(descriptor):
    os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def read_all(descriptor, call="read", scratch=None):
    """Reads a file from its start to its end. `scratch` is the target of copy_file_range: a path in an Atoll mount."""
    content = b""
    while part := _read_at(descriptor, len(content), call, scratch):
        content += part
        # A direct read must start at an aligned offset, so a partial page is its last.
        if call == "direct" and len(part) % PAGE:
            break
    return content


def _read_at(source, offset, call, scratch):
    if call == "read":
        return os.pread(source, MIB, offset)
    if call == "direct":
        with mmap.mmap(-1, MIB) as aligned:
            return aligned[: os.preadv(source, [aligned], offset)]
    if call == "splice":
        ends = os.pipe()
        with open(ends[0], "rb", 0) as output, open(ends[1], "wb", 0):
            return output.read(os.splice(source, ends[1], MIB, offset_src=offset))
    if call == "sendfile":
        with open(os.memfd_create("sent"), "rb") as target:
            return os.pread(target.fileno(), os.sendfile(target.fileno(), source, offset, MIB), 0)
    assert call == "copy_file_range"
    with open(scratch, "w+b", 0) as target:
        return os.pread(target.fileno(), os.copy_file_range(source, target.fileno(), MIB, offset), 0)


def read_mapping(mapping):
    """Lets the kernel copy the pages. A missing page then gives EFAULT or a short result, where SIGBUS would end the test run."""
    with open(os.memfd_create("mapped"), "rb") as target:
        return os.pread(target.fileno(), os.write(target.fileno(), mapping), 0)


_LOCKER = """
import errno, fcntl, os, struct, sys
path, kind, flags = sys.argv[1:]
file = os.open(path, int(flags))
print("ok", flush=True)
for line in sys.stdin:
    command, byte = line.split()
    mode = fcntl.LOCK_SH if kind == "fcntl" and int(flags) == os.O_RDONLY else fcntl.LOCK_EX
    mode, reply = mode | (fcntl.LOCK_NB if command == "try" else 0), "ok"
    try:
        if command == "holder":
            query = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, int(byte), 1, 0)
            reply = struct.unpack("hhqqi4x", fcntl.fcntl(file, fcntl.F_GETLK, query))[4]
        elif command == "write":
            os.pwrite(file, b"x", int(byte))
            os.fsync(file)
        elif kind == "flock":
            fcntl.flock(file, mode)
        else:
            fcntl.lockf(file, mode, 1, int(byte))
    except OSError as error:
        reply = {errno.EACCES: "EAGAIN", errno.EDEADLK: "EDEADLK"}.get(error.errno) or errno.errorcode[error.errno]
    print(reply, flush=True)
    if reply == "EDEADLK":
        break
"""


class Locker:
    """A program that has one file open, and takes locks of a `kind` on it: "flock", or "fcntl" for one byte.

    The locks are exclusive, except for those of fcntl on a read-only descriptor.

    Its commands are "try" and "wait" for the lock, "holder" for F_GETLK, and "write". It replies "ok", a process id, or the name of an
    errno. It exits after EDEADLK, which releases its locks.
    """

    def __init__(self, path, kind, flags=os.O_RDWR):
        command = [sys.executable, "-I", "-S", "-c", _LOCKER, path, kind, str(flags)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def __enter__(self):
        assert self.reply() == "ok"
        return self

    def __exit__(self, *error):
        self.process.kill()
        self.process.__exit__(*error)

    def __call__(self, command, byte=0):
        self.send(command, byte)
        return self.reply()

    def send(self, command, byte=0):
        self.process.stdin.write(f"{command} {byte}\n".encode())

    def reply(self):
        assert select.select([self.process.stdout], [], [], 60)[0], "the program did not reply within 60 s"
        return self.process.stdout.readline().decode().strip()
