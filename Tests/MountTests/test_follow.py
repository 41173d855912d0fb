"""`atoll mount --follow`."""

import itertools
import json
import mmap
import os
import random
import shutil
import signal
import time

import pytest

from clusters import running_cluster, wait_for
from http_api import apis
from mounts import HOME, HOME_NODE, LOCAL, MANUAL, MIB, Filesystem, assert_read_only, assert_refused, files_in, repeating, scaled, sync

# Inline, read whole by the mount, and read in several requests. A file both grows and shrinks.
SIZES = [40, 300_000, 20_000, 20_000, 150_000, 150_000]


def wait_for_content(path, content):
    wait_for(lambda: path.read_bytes() == content)


def test_a_follower_moves_to_each_version_and_open_files_keep_their_content(cluster, create):
    volume = create("volume", "--keep-versions", 1)
    old = {"large": random.randbytes(MIB), "small": b"old", "removed": random.randbytes(100_000)}
    volume.put(old)
    point = volume.mount("--follow")
    assert not (point / "added").exists()
    assert_read_only(point)
    assert_refused(cluster.cli("volume", "reload", point, check=False), "follow")
    with open(point / "large", "rb") as large, open(point / "small", "rb") as small, open(point / "removed", "rb") as removed:
        volume.handle.remove_file("removed")
        for number in range(2):
            new = {"large": random.randbytes(200_000), "small": b"newer %d" % number, "added": b""}
            volume.put(new)
            for name, content in new.items():
                wait_for((point / name).exists)
                wait_for_content(point / name, content)
            assert files_in(point) == new
        with mmap.mmap(large.fileno(), 0, prot=mmap.PROT_READ) as mapped:
            assert {"large": mapped[:], "small": small.read(), "removed": removed.read()} == old


def test_a_follower_moves_with_its_tag_in_both_directions_and_outlasts_it(cluster, volume, tmp_path):
    versions = {content: volume.put({"model": content}) for content in (b"1", b"2", b"3")}
    assert_refused(cluster.cli("mount", f"volume/{volume.name}", tmp_path, "--follow", "prod", check=False), "prod")
    volume.tag("prod", versions[b"2"])
    point, newest = volume.mount("--follow", "prod"), volume.mount("--follow")
    assert files_in(point) == {"model": b"2"}
    for content in (b"3", b"1", b"2", b"1"):
        volume.tag("prod", versions[content])
        wait_for_content(point / "model", content)

    volume.api("DELETE", f"{volume.url}/tags/prod")
    volume.api("POST", f"{volume.url}/prune", json={"keep": 1})
    volume.put({"model": b"4"})
    wait_for_content(newest / "model", b"4")
    assert files_in(point) == {"model": b"1"}
    volume.tag("prod")
    wait_for_content(point / "model", b"4")


def test_a_follower_skips_versions_that_lack_its_sub_path(volume):
    volume.put({"sub/model": b"old"})
    point, whole = volume.mount("--follow", "--sub-path", "/sub"), volume.mount("--follow")
    volume.handle.remove_file("sub", recursive=True)
    wait_for(lambda: os.listdir(whole) == [])
    assert files_in(point) == {"model": b"old"}
    volume.put({"sub": b"not a directory"})
    wait_for((whole / "sub").is_file)
    assert files_in(point) == {"model": b"old"}
    volume.handle.remove_file("sub")
    volume.put({"sub/model": b"new"})
    wait_for_content(point / "model", b"new")


def model(number):
    return b"%04d" % number * (SIZES[number % len(SIZES)] // 4)


def replace_model(directory, content, change):
    if change == "in-place":
        with open(directory / "model", "r+b") as file:
            file.write(content)
            file.truncate()
    elif change == "renamed-over":
        (directory / "draft").write_bytes(content)
        (directory / "draft").rename(directory / "model")
    else:
        shutil.rmtree(directory)
        directory.mkdir()
        (directory / "model").write_bytes(content)


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("change", ["in-place", "renamed-over", "replaced-directory", "replaced-sub-path"])
@pytest.mark.parametrize("target", ["tag", pytest.param("newest", marks=pytest.mark.long)])
def test_readers_never_see_an_error_or_a_torn_file(volume, change, target):
    first, rounds = volume.put({"sub/model": model(0)}), scaled(quick=6, long=60)
    volume.tag("prod")
    writer, follow = volume.mount(*MANUAL, region=HOME), ["--follow", "prod"] if target == "tag" else ["--follow"]
    directory = volume.mount(*follow, "--sub-path", "/sub") if change == "replaced-sub-path" else volume.mount(*follow) / "sub"

    def read():
        with open(directory / "model", "rb", 0) as file:
            size, content = os.fstat(file.fileno()).st_size, file.read()
        number = int(content[:4])
        assert (size, len(content), content == model(number)) == (len(model(number)), len(model(number)), True)
        return number

    def look():
        assert os.listdir(directory) == ["model"]
        assert (directory / "model").stat().st_size in SIZES

    def move(number):
        volume.tag("prod", first + number)
        # Every third move is awaited, so that the others can overlap.
        if number % 3 == 0:
            wait_for(lambda: read() == number)

    with repeating(read, read, look):
        for number in range(1, rounds + 1):
            replace_model(writer / "sub", model(number), change)
            sync(writer)
            move(number)
        if target == "tag":
            for number in reversed(range(rounds)):
                move(number)


@pytest.mark.long
def test_occasional_readers_get_whole_files(volume):
    """A file that is not open during a move keeps its inode. Unlike read(2), sendfile(2) trusts the size that the kernel has cached."""
    first, writer = volume.put({"model": model(0)}), volume.mount(*MANUAL, region=HOME)
    volume.tag("prod")
    for number in range(1, len(SIZES)):
        replace_model(writer, model(number), "in-place")
        sync(writer)
    point = volume.mount("--follow", "prod")

    def read():
        time.sleep(random.uniform(0, 0.01))
        with open(os.memfd_create("sent"), "rb") as sent:
            source = os.open(point / "model", os.O_RDONLY)
            try:
                while os.sendfile(sent.fileno(), source, None, MIB):
                    pass
            finally:
                os.close(source)
            content = os.pread(sent.fileno(), MIB, 0)
        expected = model(int(content[:4]))
        assert (len(content), content == expected) == (len(expected), True)

    with repeating(read, read):
        for number in range(scaled(quick=150, long=3_000)):
            volume.tag("prod", first + number % len(SIZES))
            time.sleep(0.01)


@pytest.mark.long
def test_a_slow_path_lookup_outlasts_a_tag_that_keeps_moving(volume):
    """The kernel repeats a lookup only once after ESTALE. In a deep path that takes longer than a move."""
    path, versions = "d/" * 800 + "model", []
    for number in range(3):
        versions.append(volume.put({path: model(number)}))
        volume.handle.remove_file("d", recursive=True)
    volume.tag("prod", versions[0])
    point, targets = volume.mount("--follow", "prod"), itertools.cycle(versions)

    def move():
        volume.tag("prod", next(targets))
        time.sleep(0.02)

    with repeating(move):
        for _ in range(scaled(quick=4, long=20)):
            assert (point / path).read_bytes() in map(model, range(3))
            time.sleep(0.05)


def test_a_follower_moves_while_a_program_keeps_using_a_removed_directory(volume):
    volume.put({"removed/file": b"", "model": b"0"})
    point = volume.mount("--follow")
    directory = os.open(point / "removed", os.O_PATH)

    def look():
        with pytest.raises(OSError):
            os.stat("other", dir_fd=directory)

    try:
        volume.handle.remove_file("removed", recursive=True)
        wait_for(lambda: os.listdir(point) == ["model"])
        with repeating(look):
            for content in (b"1", b"2"):
                volume.put({"model": content})
                wait_for_content(point / "model", content)
    finally:
        os.close(directory)


def test_a_follower_keeps_open_files_and_catches_up_after_a_failover(volume, faults):
    contents = [random.randbytes(200_000) for _ in range(3)]
    volume.tag("prod", volume.put({"model": contents[0]}))
    points = [volume.mount("--follow", "prod"), volume.mount("--follow")]
    with open(points[0] / "model", "rb") as opened:
        second = volume.put({"model": contents[1]})
        volume.tag("prod")
        wait_for_content(points[0] / "model", contents[1])
        faults.kill_node()
        volume.api("PUT", f"{volume.url}/files/model", content=contents[2], force="true")
        volume.tag("prod")
        faults.clear()
        for point in points:
            wait_for_content(point / "model", contents[2])
        assert opened.read() == contents[0]
    volume.tag("prod", second)
    wait_for_content(points[0] / "model", contents[1])


@pytest.mark.long
@pytest.mark.usefixtures("cluster")
@pytest.mark.parametrize("follow", [["prod"], pytest.param([], marks=pytest.mark.long)], ids=["tag", "newest"])
def test_a_follower_moves_only_when_its_region_has_the_content(tmp_path, follow):
    """On the narrow link, the content arrives seconds after the commit. The only other copy stops as soon as the follower moves."""
    narrow, content = tmp_path / "map.yaml", random.randbytes(4 * MIB)
    narrow.write_text(json.dumps({"links": [{"between": [HOME, LOCAL], "rtt_ms": 2, "gbps": 0.016}]}))
    with running_cluster(tmp_path / "cluster", regions=[HOME, LOCAL], map=narrow) as cluster, apis(cluster) as nodes:
        [home] = [node for node in cluster.nodes if node["name"] == HOME_NODE]
        options = ["--voter-regions", 1, "--durability", "region"]
        volume = Filesystem(cluster, {HOME_NODE: nodes[home["id"]]}, "volume", "models", tmp_path, options)
        try:
            volume.tag("prod")
            point = volume.mount("--on-unreachable", "fail", "--timeout", 20, "--follow", *follow)
            volume.api("PUT", f"{volume.url}/files/model", content=content)
            # This version has no chunks of its own, but needs those of the one before.
            volume.api("PUT", f"{volume.url}/files/notes", content=b"inline")
            volume.tag("prod")
            wait_for((point / "model").exists)
            os.kill(home["pid"], signal.SIGSTOP)
            assert (point / "model").read_bytes() == content
        finally:
            os.kill(home["pid"], signal.SIGCONT)
            volume.close()
