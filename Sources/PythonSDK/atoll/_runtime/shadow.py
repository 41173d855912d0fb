"""Creates mount points, such as /data or /root/cache, in directories that this user may not write.

Usage: shadow.py MOUNT_POINT... -- COMMAND..., in new user and mount namespaces. Each such directory is covered by a read-only tmpfs that
has the mount points, and a bind mount of every entry that the directory had. Only the command sees this.

With --image=DESCRIPTOR instead of mount points, it reads an image's directories and files as JSON. The tmpfs on each of those
directories is writable, and has copies of the files.

This is a script that imports only the standard library, so that it starts quickly.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

# From <sys/mount.h>.
_RDONLY, _REMOUNT, _BIND, _MOVE, _REC, _UNBINDABLE, _PRIVATE = 1, 32, 4096, 8192, 16384, 1 << 17, 1 << 18
_DETACH = 2

_libc = ctypes.CDLL(None, use_errno=True)


def nearest_existing(path: str) -> str:
    return next(each for each in (path, *map(str, Path(path).parents)) if os.path.lexists(each))


def is_needed(path: str) -> bool:
    existing = nearest_existing(path)
    return existing != path and not os.access(existing, os.W_OK | os.X_OK)


@contextlib.contextmanager
def tmpfs(directory: str) -> Iterator[None]:
    """Covers the directory with an empty one that this user owns."""
    _mount("tmpfs", directory, 0, b"tmpfs", b"mode=755")
    try:
        yield
    finally:
        detach(directory)


def detach(mount_point: str) -> None:
    _libc.umount2(os.fsencode(mount_point), _DETACH)


def _check(result: int, target: str) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), target)


def _mount(source: str, target: str, flags: int, kind: bytes | None = None, options: bytes | None = None) -> None:
    _check(_libc.mount(os.fsencode(source), os.fsencode(target), kind, ctypes.c_ulong(flags), options), target)


def _mirror(directory: str, copy: str) -> None:
    # A directory that this user may not even list, such as /root, stays empty.
    names = os.listdir(directory) if os.access(directory, os.R_OK | os.X_OK) else []
    for name in names:
        source, target = Path(directory, name), Path(copy, name)
        if os.path.lexists(target):
            if source.is_dir() and target.is_dir() and not target.is_symlink():
                _mirror(str(source), str(target))
            continue
        if Path(copy).is_relative_to(source) and source.stat().st_dev == os.stat(copy).st_dev:
            # This is the copy itself.
            continue
        if source.is_symlink():
            target.symlink_to(source.readlink())
            continue
        if source.is_dir():
            target.mkdir()
        else:
            target.touch()
        # The entry may have been removed since the listing.
        with contextlib.suppress(FileNotFoundError):
            _mount(str(source), str(target), _BIND | _REC)


@contextlib.contextmanager
def _staging() -> Iterator[str]:
    copy = os.path.realpath(tempfile.mkdtemp(prefix="atoll-"))
    # The path may be covered by the end of the block.
    parent = os.open(os.path.dirname(copy), os.O_PATH)
    try:
        _mount("tmpfs", copy, 0, b"tmpfs", b"mode=755")
        # Keeps the copy out of the recursive bind mount of its own parent.
        _mount("none", copy, _UNBINDABLE)
        yield copy
    finally:
        detach(copy)
        os.rmdir(os.path.basename(copy), dir_fd=parent)
        os.close(parent)


def _move(copy: str, directory: str) -> None:
    # A later cover must be able to bind this one.
    _mount("none", copy, _PRIVATE)
    if directory == "/":
        # A mount over the root would be invisible. This is the sequence that pivot_root(2) describes.
        os.chdir(copy)
        _check(_libc.pivot_root(b".", b"."), "/")
        _check(_libc.umount2(b".", _DETACH), "/")
    else:
        _mount(copy, directory, _MOVE)


def _cover(directory: str, mount_points: list[str]) -> None:
    with _staging() as copy:
        _mirror(directory, copy)
        for path in mount_points:
            os.makedirs(Path(copy, os.path.relpath(path, directory)), exist_ok=True)
        _mount("none", copy, _REMOUNT | _RDONLY)
        _move(copy, directory)


@contextlib.contextmanager
def _overlay(root: Path, directories: set[Path], files: dict[Path, str]) -> Iterator[None]:
    """Copies the files below `root` at the start of the block, and covers it at the end."""
    with contextlib.suppress(PermissionError):
        # The command inherits this lock, which keeps another app's sweeper from removing the directory.
        lock = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
        os.set_inheritable(lock, True)
        fcntl.flock(lock, fcntl.LOCK_SH)
    with _staging() as copy:
        for path in directories | {file.parent for file in files}:
            if path.is_relative_to(root):
                os.makedirs(copy / path.relative_to(root), exist_ok=True)
        for path, source in files.items():
            if path.is_relative_to(root):
                shutil.copy2(source, copy / path.relative_to(root), follow_symlinks=False)
        yield
        _mirror(str(root), copy)
        _move(copy, str(root))


def _add_image(descriptor: int) -> None:
    with open(descriptor, closefd=False) as manifest:
        names, sources = json.load(manifest)
    files = {Path(os.path.realpath(os.path.dirname(path)), os.path.basename(path)): source for path, source in sources.items()}
    directories = {Path(os.path.realpath(name)) for name in names} | {path.parent for path in files}
    roots = [path for path in directories if directories.isdisjoint(path.parents)]
    working_directory, temporary = os.getcwd(), Path(tempfile.gettempdir()).resolve()
    try:
        # Every file is copied before a cover can hide it. The directory that contains the copies is covered last.
        with contextlib.ExitStack() as stack:
            for root in sorted(roots, key=temporary.is_relative_to, reverse=True):
                stack.enter_context(_overlay(root, directories, files))
        os.chdir(working_directory)
    except OSError as error:
        sys.exit(f"atoll: cannot add the image's files ({error}); check their local and remote paths")


def main() -> None:
    split = sys.argv.index("--")
    mount_points, command = sys.argv[1:split], sys.argv[split + 1 :]
    if sys.argv[1].startswith("--image="):
        _add_image(int(mount_points.pop().removeprefix("--image=")))
    by_directory: dict[str, list[str]] = {}
    for path in map(os.path.realpath, mount_points):
        by_directory.setdefault(nearest_existing(path), []).append(path)
    working_directory = os.getcwd()
    try:
        for directory, paths in sorted(by_directory.items()):
            _cover(directory, paths)
        os.chdir(working_directory)
    except OSError as error:
        sys.exit(f"atoll: cannot create {' and '.join(mount_points)} for this user ({error}); choose a path in a writable directory")
    os.execv(command[0], command)


if __name__ == "__main__":
    main()
