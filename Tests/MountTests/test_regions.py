"""Mounts of volumes with chosen regions, and `atoll volume warm`."""

import contextlib
import json
import os
import subprocess
import time
from pathlib import Path

import pytest

from clusters import running_cluster, wait_for
from http_api import apis
from mounts import HOME, HOME_NODE, LOCAL, LOCAL_NODE, MIB, THIRD, Filesystem, assert_refused, files_in, is_mounted, repeating, scaled, sync


@pytest.fixture
def on_demand(create):
    return create("volume", "--replicate-to", HOME, "--on-demand", LOCAL)


@pytest.fixture
def only_volume(cluster, tmp_path):
    """In a cluster of its own, because `atoll gc` does not rewrite a pack that is over 95% live. `cluster` isolates the environment."""
    with running_cluster(tmp_path / "cluster") as own, apis(own) as nodes:
        volume = Filesystem(own, {HOME_NODE: nodes[1]}, "volume", "data", tmp_path, ["--replicate-to", f"{HOME},{LOCAL}"])
        yield volume
        volume.close()


def wait_for_metadata(volume):
    wait_for(lambda: volume.nodes[LOCAL_NODE].version(volume.url) == volume.api.version(volume.url))


def warm(cluster, *arguments):
    return json.loads(cluster.cli("volume", "warm", *arguments, "--json").stdout)


def data_directory(cluster, region):
    return next(Path(node["data_dir"]) for node in cluster.nodes if node["region"] == region)


def contains(directory, marker):
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            if marker in path.read_bytes():
                return True
    return False


def test_a_mount_outside_is_refused(cluster, on_demand, tmp_path):
    on_demand.points.append(tmp_path)
    assert_refused(cluster.cli("mount", f"volume/{on_demand.name}", tmp_path, "--region", THIRD, check=False), HOME, LOCAL)
    assert not is_mounted(tmp_path)


@pytest.mark.long
def test_a_warmed_region_reads_while_it_is_isolated(cluster, on_demand, faults):
    volume, local = on_demand, on_demand.nodes[LOCAL_NODE]
    files = {"large": os.urandom(scaled(quick=12, long=200) * MIB + 1), "a/b": os.urandom(70_000), "inline": b"x", "empty": b""}
    tagged = volume.put({f"set/{path}": data for path, data in files.items()} | {"cold": os.urandom(4 * MIB)})
    volume.tag("release")
    volume.put({"set/large": b"newer"})
    point, extents = volume.mount(region=HOME), {offset: os.urandom(100_000) for offset in (10 * MIB, 20 << 30)}
    with (point / "sparse").open("wb") as file:
        for offset, data in extents.items():
            os.pwrite(file.fileno(), data, offset)
        file.truncate(30 << 30)
    sync(point)
    wait_for_metadata(volume)

    report, size = warm(cluster, volume.name, "/set", "--region", LOCAL, "--at", "release"), sum(map(len, files.values()))
    assert (report["version"], report["files"], report["bytes"]) == (tagged, len(files), size)
    assert local("GET", f"{volume.url}/cache").json()["bytes"] == pytest.approx(size, abs=3 * MIB)
    report = warm(cluster, volume.name, "/sparse", "--region", LOCAL)
    assert report["files"] == 1 and report["bytes"] < 64 * MIB
    assert_refused(cluster.cli("volume", "warm", volume.name, "/missing", "--region", LOCAL, check=False), "missing")

    newest = volume.mount("--read-only", "--on-unreachable", "fail")
    faults.isolate(LOCAL)
    for path, data in files.items():
        assert local("GET", f"{volume.url}/files/set/{path}", version=tagged).content == data
    with (newest / "sparse").open("rb") as file:
        for offset, data in extents.items():
            assert os.pread(file.fileno(), len(data) + 2, offset - 1) == b"\0" + data + b"\0"


@pytest.mark.parametrize("path", ["set", "set/weights"])
@pytest.mark.long
def test_warming_continues_within_its_first_file(on_demand, faults, path):
    volume, local, size = on_demand, on_demand.nodes[LOCAL_NODE], 160 * MIB
    version = volume.put({"set/weights": os.urandom(size)})
    wait_for_metadata(volume)
    # A step ends after two seconds, and this file takes many round trips.
    faults.slow(HOME, LOCAL, 800)
    steps = [local("POST", f"{volume.url}/warm/{path}", version=version).json()]
    assert steps[0]["files"] == 0 and 0 < steps[0]["bytes"] < size
    faults.clear()
    while cursor := steps[-1].get("next_cursor"):
        steps.append(local("POST", f"{volume.url}/warm/{path}", cursor=cursor).json())
    assert (sum(step["files"] for step in steps), sum(step["bytes"] for step in steps)) == (1, size)


def test_warming_a_mount_fills_its_disk_cache(cluster, on_demand, faults, tmp_path):
    """The cache holds only files over 1 MiB."""
    files, cache = {"a": os.urandom(3 * MIB), "b/c": os.urandom(2 * MIB)}, tmp_path / "cache"
    on_demand.put(files)
    wait_for_metadata(on_demand)
    assert_refused(cluster.cli("volume", "warm", on_demand.mount(), check=False), "--cache-size")
    point = on_demand.mount("--cache-dir", cache, "--cache-size", "64MiB", "--on-unreachable", "fail")
    report = warm(cluster, point)
    assert (report["files"], report["bytes"]) == (2, 5 * MIB)
    wait_for(lambda: all(contains(cache, marker) for data in files.values() for marker in (data[:16], data[-16:])))
    faults.isolate(LOCAL)
    assert files_in(point) == files


@pytest.mark.long
@pytest.mark.parametrize("target", ["region", "mount"])
def test_warming_follows_links(cluster, on_demand, faults, tmp_path, target):
    files = {name: os.urandom(2 * MIB) for name in ("blobs/a", "shared/b", "blobs/c", "cold")}
    on_demand.put(files)
    point = on_demand.mount(region=HOME)
    script = """mkdir -p snapshots/r1 broken empty; ln -s snapshots/r1 latest; ln -s nowhere broken/a; ln -s /etc/passwd broken/b
        ln -s ../blobs/c shared/c; ln -s ../snapshots/r1 shared/back; cd snapshots/r1
        ln -s ../../blobs/a model; ln -s ../../shared more; ln -s . self; ln -s loop loop"""
    subprocess.run(["sh", "-ec", script], cwd=point, check=True)
    sync(point)
    wait_for_metadata(on_demand)
    point = on_demand.mount("--cache-dir", tmp_path / "cache", "--cache-size", "64MiB", "--on-unreachable", "fail")

    def run(path):
        arguments = [point, path] if target == "mount" else [on_demand.name, path, "--region", LOCAL]
        return cluster.cli("volume", "warm", *arguments, "--json", check=False)

    result = run("/latest")
    assert [json.loads(result.stdout)[name] for name in ("files", "bytes", "broken_links")] == [3, 6 * MIB, 1], result
    assert "1 link leads to nothing" in result.stderr
    assert_refused(run("/broken"), "nothing was warmed")
    assert "nothing was warmed" in run("/empty").stderr
    faults.isolate(LOCAL)
    for name in ("blobs/a", "shared/b", "blobs/c"):
        assert (point / name).read_bytes() == files[name]
    faults.clear()
    assert wait_for(lambda: run("/").stdout and json.loads(run("/").stdout))["bytes"] == 8 * MIB


def test_warming_a_mount_warns_if_its_cache_has_no_space(cluster, on_demand, tmp_path):
    if os.geteuid() != 0:
        pytest.skip("mounting a tmpfs needs root")
    on_demand.put({"a": os.urandom(8 * MIB)})
    wait_for_metadata(on_demand)
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "-o", f"size={3 * MIB},mode=700", "none", tmp_path / "cache"], check=True)
    try:
        point = on_demand.mount("--cache-dir", tmp_path / "cache", "--cache-size", "64MiB")
        assert "could not cache" in cluster.cli("volume", "warm", point).stderr
    finally:
        subprocess.run(["umount", "--lazy", tmp_path / "cache"], check=True)


@pytest.mark.long
@pytest.mark.parametrize("role", ["replicated", "on_demand"])
def test_regions_change_under_a_writing_mount(only_volume, role):
    """The volume leaves its home for a region that never had it. `role` is the new role of the mount's region."""
    volume, cluster, files = only_volume, only_volume.cluster, {"first": os.urandom(2 * MIB)}
    volume.put(files)
    point, removed, marker = volume.mount(), data_directory(cluster, HOME), files["first"][:16]
    assert contains(removed, marker)

    def write():
        path, data = str(len(files)), os.urandom(70_000)
        (point / path).write_bytes(data)
        sync(point)
        files[path] = data
        time.sleep(0.1)

    options = [f"{LOCAL},{THIRD}"] if role == "replicated" else [THIRD, "--on-demand", LOCAL]
    with repeating(write):
        report = json.loads(cluster.cli("volume", "regions", volume.name, "--replicate-to", *options, "--wait", "--json").stdout)
    write()
    assert {row["region"]: row["role"] for row in report["regions"]} == {LOCAL: role, THIRD: "replicated"}
    assert contains(data_directory(cluster, THIRD), marker)
    assert_refused(cluster.cli("volume", "ls", volume.name, "--region", HOME, check=False), LOCAL, THIRD)
    wait_for(lambda: cluster.cli("gc") and not contains(removed, marker))
    assert files_in(volume.mount(region=THIRD)) == files_in(point) == files
