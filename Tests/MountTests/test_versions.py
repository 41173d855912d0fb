"""What a volume's versions contain, and how long they are retained."""

import contextlib
import errno
import mmap
import os
from functools import partial

import pytest

from clusters import wait_for
from http_api import apis
from mounts import EVERY_SECOND, HOME, LOCAL, MANUAL, MIB, THIRD, prepared, scaled, sync, together


def next_background_commit(volume, point):
    """Returns the other files of the first version that includes everything closed so far."""
    (point / "marker").write_bytes(b"marker")
    files = wait_for(lambda: (files := volume.published()).pop("marker", None) == b"marker" and [files])
    return files[0]


@pytest.mark.parametrize("ending", ["synced", "closed"])
@pytest.mark.long
def test_a_background_commit_has_earlier_writes_of_a_file_that_is_open(volume, ending):
    volume.put({"log": b"1 "})
    point = volume.mount(*EVERY_SECOND)
    if ending == "closed":
        with open(point / "log", "ab", 0) as log:
            log.write(b"2 ")
    with open(point / "log", "ab", 0) as log:
        if ending == "synced":
            log.write(b"2 ")
            os.fsync(log)
        log.write(b"3 ")
        # The read makes the mount send the unsynced write to the node.
        assert (point / "log").read_bytes() == b"1 2 3 "
        assert next_background_commit(volume, point) == {"log": b"1 2 "}
    wait_for(lambda: volume.published()["log"] == b"1 2 3 ")


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("how", ["overwritten", "removed", "renamed"])
def test_a_background_commit_has_no_half_written_replacement(volume, how):
    first = volume.put({"file": b"old"})
    point, half = volume.mount(*EVERY_SECOND), b"x" * 100_000
    if how == "removed":
        (point / "file").unlink()
    with open(point / ("temporary" if how == "renamed" else "file"), "r+b" if how == "overwritten" else "wb", 0) as file:
        file.write(half)
        if how == "renamed":
            (point / "temporary").rename(point / "file")
        # The removal is complete, so a crash could have left it without the new file.
        allowed = [b"old", None] if how == "removed" else [b"old"]
        assert next_background_commit(volume, point).get("file") in allowed
        file.write(half)
    wait_for(lambda: volume.published() == {"file": half * 2, "marker": b"marker"})
    for version in range(first, volume.versions()[-1]):
        assert volume.published(version).get("file") in [*allowed, half * 2]


def test_an_explicit_commit_has_dirty_mapped_pages(cluster, volume):
    volume.put({"file": b"o" * 8192})
    point = volume.mount(*MANUAL)
    with (
        prepared(cluster, f"volume commit {point}") as commit,
        open(point / "file", "r+b") as file,
        mmap.mmap(file.fileno(), 0) as mapping,
    ):
        mapping[4090:4100] = b"n" * 10
        commit()
        assert volume.published() == {"file": b"o" * 4090 + b"n" * 10 + b"o" * 4092}


def test_the_version_of_a_live_mount_is_retained(cluster, create):
    volume = create("volume", "--keep-versions", 2)
    mounted = volume.put({"file": b"mounted"})
    point = volume.mount(*MANUAL)
    for number in range(4):
        latest = volume.put({"file": b"%d" % number})
    assert volume.published(mounted) == {"file": b"mounted"}

    def prune():
        cluster.cli("volume", "prune", volume.name, "--keep", 1, "--yes")
        return volume.versions()

    assert mounted in prune()
    assert volume.published(mounted) == {"file": b"mounted"}
    assert (point / "file").read_bytes() == b"mounted"
    cluster.cli("unmount", point)
    wait_for(lambda: prune() == [latest], timeout=15)


def test_sync_reports_once_an_error_that_a_shell_ignored(create):
    volume, content = create("volume"), b"x" * MIB
    volume.put({"log": content})
    point = volume.mount(*MANUAL, region=HOME)
    # The quota comes after the write was buffered, and a shell ignores the result of close(2).
    log = os.open(point / "log", os.O_WRONLY | os.O_APPEND)
    os.write(log, b"more")
    volume.api("PATCH", f"{volume.url}/quota", json={"quota_bytes": MIB})
    with contextlib.suppress(OSError):
        os.close(log)
    with pytest.raises(OSError) as raised:
        sync(point)
    assert raised.value.errno == errno.EDQUOT
    sync(point)
    assert (point / "log").stat().st_size == MIB
    assert volume.published() == {"log": content}


def test_one_of_two_conditional_deletions_wins(cluster, volume, faults):
    names = [f"job{number}" for number in range(scaled(quick=1, long=3))]
    volume.put(dict.fromkeys(names, b"job"))
    # Both regions check the condition before either hears of the other's deletion.
    for region in (LOCAL, THIRD):
        faults.slow(HOME, region, 100)
    with apis(cluster) as nodes:
        rivals = [nodes[node["id"]].http for node in cluster.nodes if node["region"] != HOME]
        for name in names:
            url = f"/filesystems/{volume.handle.hydrate().object_id}/files/{name}"
            condition = {"if-match": rivals[0].head(url).headers["etag"]}
            responses = together(*[partial(rival.delete, url, headers=condition) for rival in rivals])
            winner, loser = sorted(responses, key=lambda response: response.status_code)
            # A request that starts after the other has finished finds no file.
            assert winner.is_success and loser.status_code in (404, 412)
    assert volume.published() == {}
