"""Fixtures and shorthands for the tests of volumes and network file systems.

PYTEST_DONT_REWRITE: test modules import this one before they name it as a plugin.
"""

import io
import os

import pytest

import atoll

KINDS = [atoll.Volume, atoll.NetworkFileSystem]
ODD_NAMES = ["a b", "100%", "%2F", "%2e%2e", "a?b=c", "#1", "a+b&c", "é日本😀", "a|b\\c", "line\nbreak", "[x]", "...", "n" * 255]
ODD_NAMES.append(os.fsdecode(b"latin-\xe9\xff"))


@pytest.fixture
def volume(cluster):
    with atoll.Volume.ephemeral() as handle:
        yield handle


@pytest.fixture
def nfs(cluster):
    with atoll.NetworkFileSystem.ephemeral() as handle:
        yield handle


def put(handle, files, **options):
    """Stores {path: content}, replacing what exists. For a volume this is one commit, whose receipt is returned."""
    if isinstance(handle, atoll.NetworkFileSystem):
        for path, content in files.items():
            handle.write_file(path, io.BytesIO(content))
        return None
    with handle.batch_upload(**{"force": True, **options}) as batch:
        for path, content in files.items():
            batch.put_file(io.BytesIO(content), path)
    return batch.receipt


def read(handle, path):
    return b"".join(handle.read_file(path))


def entries(handle):
    return handle.listdir("/", recursive=True) if isinstance(handle, atoll.Volume) else handle.listdir("**")


def paths(handle):
    return [entry.path.lstrip("/") for entry in entries(handle)]


def contents(handle):
    return {entry.path.lstrip("/"): read(handle, entry.path) for entry in entries(handle) if entry.type == atoll.FileEntryType.FILE}


class Pipe(io.RawIOBase):
    """A source that cannot seek."""

    def __init__(self, content):
        self._content = io.BytesIO(content)

    def read(self, size=-1):
        return self._content.read(size)


class FailingFile(io.BytesIO):
    """Fails after its first 2 MiB."""

    def __init__(self, seekable):
        super().__init__(b"x" * (4 << 20))
        self.seekable = lambda: seekable

    def read(self, size=-1):
        if self.tell() >= 2 << 20:
            raise OSError("the disk failed")
        return super().read(size)


class ProgressLog:
    """A progress callback that checks the order of its calls."""

    def __init__(self):
        self.sizes, self.advanced, self.completed, self.is_finished = {}, {}, [], False

    def __call__(self, *, name=None, size=None, task_id=None, advance=None, complete=False):
        assert not self.is_finished and task_id not in self.completed
        if name is not None:
            self.sizes[name], self.advanced[name] = size, 0
            return name
        if advance is not None:
            self.advanced[task_id] += advance
        elif complete and task_id is not None:
            self.completed.append(task_id)
        else:
            self.is_finished = complete
        return None

    def check(self, sizes):
        assert (self.sizes, self.advanced, sorted(self.completed), self.is_finished) == (sizes, sizes, sorted(sizes), True)
