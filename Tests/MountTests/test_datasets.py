"""Datasets of files around the size of an image: their bytes, and the requests that they cost."""

import fcntl
import json
import mmap
import os
import random

import pytest

from mounts import MANUAL, THIRD, files_in, sync, together

KIB = 1 << 10
#: Around the largest file that shares chunks, and the largest that a mount queues.
SIZES = [10, 20 * KIB, 64 * KIB, 64 * KIB + 1, 110 * KIB, 300 * KIB, 512 * KIB, 512 * KIB + 1]


def samples(sizes):
    generator = random.Random(os.urandom(8))
    return {f"{number}.jpg": generator.randbytes(size) for number, size in enumerate(sizes)}


def store(directory, files, piece=1 << 20):
    for name, content in files.items():
        with open(directory / name, "wb", buffering=0) as file:
            for start in range(0, len(content), piece):
                file.write(content[start : start + piece])


def read_in_pieces(path, piece):
    with open(path, "rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return b"".join(iter(lambda: file.read(piece), b""))


@pytest.mark.parametrize("loses_node", [False, True])
@pytest.mark.long
def test_files_of_every_size_survive_a_burst(volume, faults, loses_node):
    point = volume.mount(*MANUAL)
    files = samples(SIZES * 12)
    shares = [dict(list(files.items())[start::3]) for start in range(3)]
    together(*(lambda s=share, p=piece: store(point, s, p) for share, piece in zip(shares, (8 * KIB, 100_000, 1 << 20), strict=True)))
    if loses_node:
        faults.restart_node()
    assert all(read_in_pieces(point / name, 1 << 20) == content for name, content in files.items())
    sync(point)
    reader = volume.mount("--read-only", region=THIRD)
    assert files_in(reader) == files
    assert all(read_in_pieces(reader / name, 5_000) == content for name, content in files.items())


def test_an_open_image_keeps_its_content_when_it_is_replaced(volume):
    old, new = samples([110 * KIB, 400 * KIB]), samples([120 * KIB, 90 * KIB])
    volume.put(old)
    point = volume.mount(*MANUAL)
    with open(point / "0.jpg", "rb", buffering=0) as reloaded, open(point / "1.jpg", "rb", buffering=0) as removed:
        head = removed.read(100)
        volume.put(new)
        volume.cluster.cli("volume", "reload", point, "--latest")
        (point / "1.jpg").unlink()
        assert (reloaded.read(), head + removed.read()) == (old["0.jpg"], old["1.jpg"])
    assert (point / "0.jpg").read_bytes() == new["0.jpg"]


def totals(volume, point, field):
    """The mount's counts since it began, by request."""
    requests = json.loads(volume.cluster.cli("mount", "stats", point, "--total", "--json").stdout)["requests"]
    return {name: counts[field] for name, counts in requests.items() if counts[field]}


def test_images_are_stored_in_batches_and_read_in_one_operation(volume):
    point, files = volume.mount(*MANUAL), samples([110 * KIB] * 300)
    store(point, files)
    sync(point)
    assert sum(totals(volume, point, "operations").values()) < len(files)
    reader = volume.mount(*MANUAL, region=THIRD)
    assert files_in(reader) == files
    assert sum(totals(volume, reader, "operations").values()) < 1.5 * len(files)


def test_the_kernel_answers_for_a_pinned_version(volume):
    files = samples([1_000] * 300 + SIZES)
    writer = volume.mount(*MANUAL)
    store(writer, files)
    (writer / "link").symlink_to("0.jpg")
    sync(writer)
    point = volume.mount("--at", volume.versions()[-1])
    volume.put({"0.jpg": b"newer", "added": b""})
    files["link"] = files["0.jpg"]

    def requests():
        assert files_in(point) == files
        counts = totals(volume, point, "requests")
        return [counts.get(name, 0) for name in ("open", "flush", "release", "readlink")]

    first = requests()
    assert sum(first) < 10 and requests() == first


@pytest.mark.parametrize("loses_node", [False, True])
@pytest.mark.long
def test_a_pinned_mount_serves_more_readers_than_it_keeps_open(volume, faults, loses_node):
    files = samples([600 * KIB] * 20 + [70 * KIB] * 280 + [8 << 20])
    point = volume.mount("--at", volume.put(files))
    large = point / "300.jpg"
    with open(large, "rb", buffering=0) as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as pages:
        assert file.read(100) == files[large.name][:100]
        if loses_node:
            faults.restart_node()
        shares = [list(files)[start:-1:4] for start in range(4)]
        read = together(*(lambda names=names: {name: read_in_pieces(point / name, 50_000) for name in names} for names in shares))
        assert all(content == files[name] for share in read for name, content in share.items())
        assert pages[4 << 20 :] == files[large.name][4 << 20 :]
        assert file.read() == files[large.name][100:]
    volume.cluster.cli("unmount", point)


def test_locks_exclude_each_other_on_a_pinned_mount(volume):
    point = volume.mount("--at", volume.put({"index": b"content"}))
    with open(point / "index") as second:
        with open(point / "index") as first:
            fcntl.flock(first, fcntl.LOCK_EX)
            with pytest.raises(BlockingIOError):
                fcntl.flock(second, fcntl.LOCK_SH | fcntl.LOCK_NB)
        fcntl.flock(second, fcntl.LOCK_EX | fcntl.LOCK_NB)
