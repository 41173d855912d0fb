"""The programs of part_replays.py. Each function fills an input directory, and returns the command to run in a copy of it."""

import io
import os
import random
import subprocess
import sys
import tarfile
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np
from safetensors.numpy import save_file

LOAD_MODEL = "from safetensors.numpy import load_file; print(len(load_file('model.safetensors')))"
LOAD_SAMPLES = """\
import concurrent.futures, pathlib, random
paths = sorted(pathlib.Path().glob('*/*.jpg'))
random.Random(1).shuffle(paths)
with concurrent.futures.ThreadPoolExecutor(4) as pool:
    print(sum(map(len, pool.map(pathlib.Path.read_bytes, paths))))
"""
GIT = ["env", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "git"]


def write_tree(root: Path, files: int, directories: int, suffix: str, content: Callable[[], bytes]) -> None:
    # Git rereads a file that is as new as its index.
    modified = time.time() - 3600
    for number in range(files):
        path = root / f"d{number % directories}/f{number}{suffix}"
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content())
        os.utime(path, (modified, modified))


def source_text(generator: random.Random) -> bytes:
    return generator.randbytes(generator.randrange(500, 3000)).hex("\n", 32).encode()


def safetensors(directory: Path) -> list[str]:
    """Reads all 32 tensors of a model of 128 MiB."""
    generator = np.random.default_rng(1)
    tensors = {f"layers.{number}.weight": generator.random((1024, 1024), dtype=np.float32) for number in range(32)}
    save_file(tensors, directory / "model.safetensors")
    return [sys.executable, "-c", LOAD_MODEL]


def loader(directory: Path) -> list[str]:
    """Lists 200 files of about 110 KiB, and reads them in a shuffled order with four threads."""
    generator = random.Random(2)
    write_tree(directory, 200, 4, ".jpg", lambda: generator.randbytes(generator.randrange(80 << 10, 140 << 10)))
    return [sys.executable, "-c", LOAD_SAMPLES]


def git(directory: Path) -> list[str]:
    """Checks a clean repository of 200 files. As after a clone in the mount, the objects are packed and the index is valid."""
    generator = random.Random(3)
    write_tree(directory, 200, 8, ".c", lambda: source_text(generator))
    for arguments in [
        ["init", "--quiet", "--template=", "--initial-branch=main"],
        # A copy keeps sizes and modification times, but has new inode numbers and change times.
        ["config", "core.checkStat", "minimal"],
        ["config", "core.trustCtime", "false"],
        ["add", "."],
        ["-c", "user.name=Bench", "-c", "user.email=bench@example.org", "commit", "--quiet", "-m", "Add files"],
        ["repack", "-adnq"],
    ]:
        subprocess.run([*GIT, *arguments], cwd=directory, check=True)
    return [*GIT, "status"]


def tar(directory: Path) -> list[str]:
    """Extracts 50 small files from an archive outside the mount. Root gets the defaults of other users."""
    generator, path = random.Random(4), directory.parent / "archive.tar"
    with tarfile.open(path, "w") as archive:
        for number in range(50):
            if number % 20 == 0:
                folder = tarfile.TarInfo(f"d{number // 20}")
                folder.type, folder.mode, folder.mtime = tarfile.DIRTYPE, 0o755, int(time.time())
                archive.addfile(folder)
            content = source_text(generator)
            member = tarfile.TarInfo(f"{folder.name}/f{number}.c")
            member.size, member.mtime = len(content), folder.mtime
            archive.addfile(member, io.BytesIO(content))
    return ["tar", "xf", str(path), "--no-same-owner", "--no-same-permissions"]


def sqlite(directory: Path) -> list[str]:
    """Inserts rows into an existing database in 10 transactions, with the default rollback journal."""
    subprocess.run(["sqlite3", directory / "app.db", "CREATE TABLE events (id INTEGER PRIMARY KEY, body BLOB)"], check=True)
    return ["sqlite3", "app.db", "INSERT INTO events (body) VALUES (randomblob(200));" * 10]


PROGRAMS = {program.__name__: program for program in [safetensors, loader, git, tar, sqlite]}
