"""Transfers of trees that change meanwhile, of sparse files and of slow input, and the removal of large trees."""

import contextlib
import itertools
import os
import signal
import subprocess
import threading
import time
from pathlib import Path

import httpx
import pytest

import atoll
import test_mirror
from deployments import PLAIN_HTTP
from test_mirror import files, remove, write
from tiers import count

single, store, volume = test_mirror.single, test_mirror.store, test_mirror.volume
MIB = 1 << 20


@contextlib.contextmanager
def repeating(action):
    stop, failures = threading.Event(), []

    def run():
        try:
            for number in itertools.takewhile(lambda _: not stop.wait(0.002), itertools.count()):
                action(number)
        except Exception as error:
            failures.append(error)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    assert not failures


@pytest.mark.long
def test_a_job_may_write_during_the_upload(store, tmp_path):
    tree = tmp_path / "tree"
    write(tree, "still", "small.log")
    (tree / "large.log").write_bytes(os.urandom(8 * MIB))

    def job(number):
        for name in ("small.log", "large.log"):
            with open(tree / name, "ab") as log:
                log.write(b"step %d\n" % number)
        size = 100_000 + number % 7 * 10_000
        (tmp_path / "next").write_bytes(b"%d " % size + bytes([1]) * size)
        (tmp_path / "next").replace(tree / "checkpoint")
        path = tree / f"temporary-{number % 5}"
        remove(path)
        if number % 4 == 0:
            write(path, "file")
        elif number % 4 == 1:
            path.symlink_to("still")
        elif number % 4 == 2:
            path.write_text("file")

    job(0)
    with repeating(job):
        for _ in range(count(quick=3, long=40)):
            assert "warning" not in store("put", "tree", "/tree", "--delete").stderr
            copy = store.fetch()
            for name in ("small.log", "large.log", "still"):
                assert (tree / name).read_bytes().startswith((copy / name).read_bytes())
            assert (copy / "large.log").stat().st_size >= 8 * MIB
            size, content = (copy / "checkpoint").read_bytes().split(b" ", 1)
            assert len(content) == int(size)
            remove(copy)


@contextlib.contextmanager
def paused_put(store, large, *arguments):
    """Holds a put while it has read a part of the file `large`, which this creates. Afterwards the put has ended."""
    large.write_bytes(b"A" * (64 * MIB))
    command = store.command("put", *arguments)
    with subprocess.Popen(command, cwd=store.directory, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as put:
        while True:
            put.send_signal(signal.SIGSTOP)
            assert put.poll() is None
            with contextlib.suppress(FileNotFoundError):
                is_open = any(link.readlink() == large for link in Path(f"/proc/{put.pid}/fd").iterdir())
                if is_open and int(Path(f"/proc/{put.pid}/io").read_text().split()[1]) > 8 * MIB:
                    break
            put.send_signal(signal.SIGCONT)
            time.sleep(0.001)
        try:
            yield put
        finally:
            put.send_signal(signal.SIGCONT)
        put.stderr_text = put.stderr.read()


@pytest.mark.long
@pytest.mark.parametrize("size", [MIB, 64 * MIB, 65 * MIB])
def test_a_file_that_is_rewritten_is_sent_again(store, size, tmp_path):
    write(tmp_path, "tree/small")
    with paused_put(store, tmp_path / "tree/large", "tree", "/tree") as put:
        (tmp_path / "tree/large").write_bytes(b"B" * size)
    assert put.returncode == 0, put.stderr_text
    assert (store.fetch() / "large").read_bytes() == b"B" * size


@pytest.mark.long
def test_a_renamed_source_fails_the_upload(volume, tmp_path):
    write(tmp_path, "tree/small")
    with paused_put(volume, tmp_path / "tree/large", "tree", "/tree") as put:
        (tmp_path / "tree").rename(tmp_path / "moved")
    assert put.returncode == 1 and "vanished" in put.stderr_text


@pytest.mark.long
@pytest.mark.parametrize(("other", "code"), [("/model/w", 1), ("/model/sub/new", 1), ("/model/sub/logs/new", 0), ("/elsewhere", 0)])
def test_a_mirror_reports_an_overlapping_commit(volume, other, code, tmp_path):
    write(tmp_path, "model/w", "model/sub/file", "theirs")
    volume("put", "model", "/model")
    with paused_put(volume, tmp_path / "model/large", "model", "/model", "--delete", "--exclude", "logs/") as put:
        volume("put", "theirs", other, "--force")
    assert put.returncode == code and (other in put.stderr_text if code else put.stderr_text == ""), put.stderr_text


@pytest.mark.long
def test_a_job_may_write_during_the_download(single, tmp_path):
    store = test_mirror.Store(single, "nfs", tmp_path)
    write(tmp_path / "tree", *(f"d{number}/still" for number in range(30)))
    store("put", "tree", "/tree")
    with httpx.Client(headers={"authorization": f"Bearer {single.token}"}, timeout=60, **PLAIN_HTTP) as client:
        url = file_url(store)

        def job(number):
            client.put(f"{url}/tree/temporary-{number}/file", content=bytes([1]) * 100_000).raise_for_status()
            if number > 1:
                client.delete(f"{url}/tree/temporary-{number - 2}", params={"recursive": "true"}).raise_for_status()

        with repeating(job):
            for _ in range(20):
                store("get", "/tree/", "copy", "--delete")
                assert set(files(tmp_path / "tree")) <= set(files(tmp_path / "copy"))


def file_url(store):
    listed = store.deployment.json(store.kind, "list")["filesystems"]
    number = next(entry["id"] for entry in listed if entry["name"] == store.name)
    return f"http://{store.deployment.nodes[0].address}/v1/filesystems/{number}/files"


def test_a_sparse_file_costs_its_data(store, tmp_path):
    """Sending the holes would take hours."""
    blocks = {0: b"boot", 5 * MIB + 1: os.urandom(100_000), 1 << 40: os.urandom(10), 3 << 40: b"end"}
    (tmp_path / "tree").mkdir()
    with open(tmp_path / "tree/image", "wb") as image:
        for offset, data in blocks.items():
            os.pwrite(image.fileno(), data, offset)
        image.truncate(4 << 40)
    store("put", "tree", "/tree")
    store("get", "/tree", "copy")
    status = (tmp_path / "copy/image").stat()
    assert status.st_size == 4 << 40 and status.st_blocks * 512 < MIB
    with open(tmp_path / "copy/image", "rb") as image:
        assert all(os.pread(image.fileno(), len(data) + 9, offset) == data + bytes(9) for offset, data in blocks.items())
    assert "1 file unchanged" in store("put", "tree", "/tree", "--force").stdout
    assert "1 file unchanged" in store("get", "/tree/", "copy", "--delete").stdout


@pytest.mark.parametrize("pause", [0, pytest.param(150, marks=pytest.mark.long)])
def test_input_may_pause(store, pause, tmp_path):
    content = os.urandom(5 * MIB + 7)
    with subprocess.Popen(store.command("put", "-", "/piped"), stdin=subprocess.PIPE) as put:
        put.stdin.write(content[: 2 * MIB + 3])
        put.stdin.flush()
        time.sleep(pause)
        store.refused("get", "/piped", "early", code=1)
        put.stdin.write(content[2 * MIB + 3 :])
    assert put.returncode == 0
    assert store.fetch("/piped").read_bytes() == content


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("client", ["command", "http", "python"])
def test_a_tree_of_over_100_000_files_is_removed(store, client, tmp_path, monkeypatch):
    write(tmp_path / "part", *(f"file-{number}" for number in range(1_000)))
    store("put", "part", "/set/0/0")
    for number in range(1, 10):
        store("cp", "-r", "/set/0/0", f"/set/0/{number}")
    for number in range(1, 11):
        store("cp", "-r", "/set/0", f"/set/{number}")
    before = store.version() if store.kind == "volume" else None
    if client == "command":
        store("rm", "-r", "/set")
    elif client == "http":
        headers = {"authorization": f"Bearer {store.deployment.token}"}
        httpx.delete(f"{file_url(store)}/set?recursive=true", headers=headers, timeout=120, **PLAIN_HTTP).raise_for_status()
    else:
        monkeypatch.setenv("ATOLL_ENDPOINT", store.deployment.nodes[0].address)
        monkeypatch.setenv("ATOLL_TOKEN", store.deployment.token)
        kind = atoll.Volume if store.kind == "volume" else atoll.NetworkFileSystem
        kind.from_name(store.name, client=atoll.Client()).remove_file("/set", recursive=True)
    assert store("ls").stdout == ""
    assert before is None or store.version() == before + 1
