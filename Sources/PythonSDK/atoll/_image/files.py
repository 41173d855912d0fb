"""The files of an image: local ones, and those that a build function writes beside them."""

import asyncio
import filecmp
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
        return {step.target: step.source}
    found = {}
    for folder, folders, names in os.walk(step.source, onerror=_raise):
        relative = Path(folder).relative_to(step.source)
        if isinstance(step.ignore, FilePatternMatcher) and step.ignore.can_prune_directories():
            folders[:] = [name for name in folders if not step.ignore(relative / name)]
        for name in names:
            if not step.ignore(relative / name) and Path(folder, name).is_file():
                found[str(step.target / relative / name)] = os.path.join(folder, name)
        if len(found) > _FILES_MAX:
            check_size(found)
    return found


def check_size(files: Mapping[str, str]) -> None:
    if len(files) > _FILES_MAX or sum(map(os.path.getsize, files.values())) > _BYTES_MAX:
        raise ImageBuildError(f"an image holds at most {_FILES_MAX:,} files and {_BYTES_MAX >> 30} GiB; pass ignore=, or use a volume")


def content_digest(path: str) -> str:
    hasher = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 20):
            hasher.update(block)
    return hasher.hexdigest()


def call_and_save(call: Callable[[], object], directories: Sequence[str], files: Mapping[str, str], layer: str) -> None:
    """Runs in a worker, whose private `directories` end with it. Copies their new and changed files below `layer`."""
    if inspect.iscoroutine(result := call()):
        asyncio.run(result)
    for path in {path for directory in directories for path in _on_device(directory, os.stat(directory).st_dev)}:
        if path not in files or not filecmp.cmp(path, files[path], shallow=False):
            os.makedirs(layer + os.path.dirname(path), exist_ok=True)
            shutil.copy2(path, layer + path)


def _on_device(directory: str, device: int) -> Iterator[str]:
    """Skips mounts, which are volumes or the machine's own files."""
    for path in Path(directory).iterdir():
        if os.path.exists(path) and path.stat().st_dev == device and path.name != "__pycache__":
            if path.is_file():
                yield str(path)
            elif path.is_dir() and not path.is_symlink():
                yield from _on_device(str(path), device)


def _raise(error: OSError) -> None:
    raise error
