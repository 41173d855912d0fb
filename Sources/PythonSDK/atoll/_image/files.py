"""The files of an image: local ones, and those that a build function writes beside them."""

import asyncio
import hashlib
import inspect
import os
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from ..exception import ImageBuildError
from .patterns import FilePatternMatcher
from .recipe import LocalFiles

# Each worker holds a copy in memory.
_BYTES_MAX = 1 << 30
_FILES_MAX = 100_000


def listed(step: LocalFiles) -> dict[str, str]:
    """The local path of each file, by its path in the worker."""
    if not (os.path.isfile if step.ignore is None else os.path.isdir)(step.source):
        raise ImageBuildError(f"cannot add {step.source} to the image: no such {'file' if step.ignore is None else 'directory'}")
    if step.ignore is None:
        return {step.target: os.path.realpath(step.source)}
    found = {}
    for folder, folders, names in os.walk(step.source, onerror=_raise):
        relative = Path(folder).relative_to(step.source)
        if isinstance(step.ignore, FilePatternMatcher) and step.ignore.can_prune_directories():
            folders[:] = [name for name in folders if not step.ignore(relative / name)]
        for name in names:
            if not step.ignore(relative / name) and Path(folder, name).is_file():
                found[str(step.target / relative / name)] = os.path.realpath(Path(folder, name))
        if len(found) > _FILES_MAX:
            check_size(found)
    return found


def saved(layer: Path) -> dict[str, str]:
    """As `listed`, for what `call_and_save` has stored. Links stay links, because they often lead into a volume."""
    paths = (Path(folder, name) for folder, folders, names in os.walk(layer) for name in (*folders, *names))
    return {f"/{path.relative_to(layer)}": str(path) for path in paths if path.is_symlink() or path.is_file()}


def check_size(files: Mapping[str, str]) -> None:
    if len(files) > _FILES_MAX or sum(os.lstat(path).st_size for path in files.values()) > _BYTES_MAX:
        raise ImageBuildError(f"an image holds at most {_FILES_MAX:,} files and {_BYTES_MAX >> 30} GiB; pass ignore=, or use a volume")


def content_digest(path: str) -> str:
    if os.path.islink(path):
        return os.readlink(path)
    hasher = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 20):
            hasher.update(block)
    return hasher.hexdigest()


def call_and_save(call: Callable[[], object], directories: Sequence[str], layer: str) -> None:
    """Runs in a worker, whose private `directories` end with it. Copies their new and changed files below `layer`."""

    def scan() -> set[tuple[str, str]]:
        return {(path, content_digest(path)) for each in directories for path in _on_device(each, os.stat(each).st_dev)}

    before = scan()
    if inspect.iscoroutine(result := call()):
        asyncio.run(result)
    for path, _ in scan() - before:
        os.makedirs(layer + os.path.dirname(path), exist_ok=True)
        shutil.copy2(path, layer + path, follow_symlinks=False)


def _on_device(directory: str, device: int) -> Iterator[str]:
    """Skips mounts, which are volumes or the machine's own files."""
    for path in Path(directory).iterdir():
        if os.path.lexists(path) and path.lstat().st_dev == device and path.name != "__pycache__":
            if path.is_symlink() or path.is_file():
                yield str(path)
            elif path.is_dir():
                yield from _on_device(str(path), device)


def _raise(error: OSError) -> None:
    raise error
