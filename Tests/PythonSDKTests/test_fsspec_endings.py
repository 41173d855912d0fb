"""However the writing of an fsspec file ends, the file is stored or its loss is reported."""

import asyncio
import contextlib
import gc
import sys

import pytest

from atoll.fsspec import AtollFileSystem
from storage import contents, put

pytest_plugins = ["storage"]

pytestmark = pytest.mark.one_node

FORMS = [("wb", None), ("w", None), ("wb", "gzip"), ("w", "gzip"), ("a", None)]
PROGRAM = """
import atexit, multiprocessing, sys, threading, warnings
warnings.simplefilter("ignore")
atexit.register(lambda: late.close())
from atoll.fsspec import AtollFileSystem
kept = []

def start(name, mode="w"):
    file = AtollFileSystem().open(f"{sys.argv[1]}/{name}", mode)
    file.write(b"data" if "b" in mode else "data")
    return file

def generate():
    with start("generator"):
        yield

late, text, binary, generator = start("late"), start("text"), start("binary", "wb"), generate()
next(generator)
child = multiprocessing.get_context("fork").Process(target=lambda: kept.append(start("child")))
child.start()
child.join()
forever = threading.Thread(target=threading.Event().wait, daemon=True)
forever.file = start("thread")
forever.start()
"""


@pytest.fixture
def fs(cluster):
    return AtollFileSystem()


def test_a_clean_exit_stores_the_file(fs, volume, capsys):
    for ending in (SystemExit(), SystemExit(0), GeneratorExit()):
        for mode, compression in FORMS:
            path = f"{volume.object_id}/{ending!r}-{mode}-{compression}"
            with pytest.raises(type(ending)), fs.open(path, mode, compression=compression) as file:
                file.write(b"data" if "b" in mode else "data")
                raise ending
            assert fs.read_text(path, compression=compression) == "data"
            notice = capsys.readouterr().err
            assert "its generator was closed" in notice if isinstance(ending, GeneratorExit) else notice == ""


def test_a_close_in_the_handler_of_another_block_is_reported(fs, volume, capsys):
    log = fs.open(f"{volume.object_id}/log", "wb")
    with contextlib.suppress(KeyError), contextlib.closing(log):
        raise KeyError
    assert "cannot store" in capsys.readouterr().err and contents(volume) == {}


def test_an_interruption_without_a_traceback_is_reported(fs, volume, capsys):
    path = f"{volume.object_id}/file"
    for ending in (SystemExit(1), asyncio.CancelledError()):
        for mode, compression in FORMS:
            with pytest.raises(type(ending)), fs.open(path, mode, compression=compression):
                raise ending
            assert capsys.readouterr().err == f"atoll: cannot store atoll://{path}: it was interrupted by {ending!r}\n"
    with pytest.raises(SystemExit), fs.transaction, volume.batch_upload() as batch:
        fs.pipe(path, b"data")
        batch.put_file(__file__, "other")
        sys.exit(0)
    assert capsys.readouterr().err.count("interrupted by SystemExit(0)") == 2
    assert contents(volume) == {}


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("compression", [None, "gzip"])
def test_a_collected_file_that_is_not_stored_is_reported(fs, volume, capsys, compression):
    path = f"{volume.object_id}/file"
    fs.open(path, "wb", compression=compression).write(b"half")
    gc.collect()
    assert "never closed" in capsys.readouterr().err
    text = fs.open(path, "x", compression=compression)
    put(volume, {"file": b"first"})
    del text
    assert "File exists" in capsys.readouterr().err
    assert contents(volume) == {"file": b"first"}


@pytest.mark.long
def test_files_that_are_open_at_exit_are_stored_or_reported(cluster, volume):
    result = cluster.python("-c", PROGRAM, volume.object_id)
    stored = contents(volume)
    assert result.returncode == 0 and stored["late"] == b"data", result.stderr
    for name in ("text", "binary", "generator", "child", "thread"):
        assert stored[name] == b"data" if name in stored else f"{volume.object_id}/{name}" in result.stderr
