"""`KIND/NAME[@VERSION]` in every command that names a file system."""

import json
import subprocess
import sys

import pytest

from clusters import wait_for
from mounts import MANUAL, assert_read_only, assert_refused, files_in


@pytest.fixture
def released(volume):
    """A volume whose first version has the tag `old`."""
    volume.tag("old", volume.put({"model": b"1"}))
    volume.put({"model": b"2", "added": b""})
    return volume


@pytest.mark.long
def test_file_commands_take_the_kind(cluster, filesystem, tmp_path):
    kind, name = filesystem.kind, f"{filesystem.kind}/{filesystem.name}"
    (tmp_path / "a").write_text("content")
    cluster.cli(kind, "put", name, tmp_path / "a")
    cluster.cli(kind, "cp", name, "/a", "/b")
    cluster.cli(kind, "rm", name, "/a")
    assert filesystem.published() == {"b": b"content"}
    assert cluster.cli(kind, "get", f"{kind}/{filesystem.id}", "/b", "-").stdout == "content"
    for command in ([kind, "ls"], ["du"], ["check", "content"], ["dashboard", "--print-url"], [kind, "configure", "--quota-files", 99]):
        cluster.cli(*command, name)
    cluster.cli("token", "create", filesystem.name, f"--{kind}", name)
    cluster.cli(kind, "create", f"{name}-new")
    cluster.cli(kind, "rename", f"{name}-new", f"{name}-renamed", "-y")
    assert cluster.cli(kind, "ls", f"{filesystem.name}-renamed").stdout == ""
    cluster.cli(kind, "delete", f"{name}-renamed", "-y")
    assert_refused(cluster.cli(kind, "ls", f"{filesystem.name}-renamed", check=False), "renamed")


def test_the_wrong_kind_is_refused(cluster, filesystem, tmp_path):
    wrong = f"{'nfs' if filesystem.kind == 'volume' else 'volume'}/{filesystem.name}"
    for command in ([filesystem.kind, "delete", "-y"], ["du"], ["check", "content"], ["dashboard"], ["backup", tmp_path / "backup"]):
        assert_refused(cluster.cli(*command, wrong, check=False), "network file system", "volume")
    assert filesystem.published() == {}


def test_a_version_selects_what_is_read(cluster, released):
    old = f"volume/{released.name}@old"
    assert cluster.cli("volume", "get", old, "/model", "-").stdout == "1"
    assert cluster.json("volume", "ls", f"{released.name}@v1") == cluster.json("volume", "ls", released.name, "--at", "old")
    cluster.cli("volume", "tag", old, "copy")
    assert released.tags() == {"old": 1, "copy": 1}
    cluster.cli("volume", "clone", old, f"nfs/{released.name}-clone")
    assert cluster.cli("nfs", "get", f"{released.name}-clone", "/model", "-").stdout == "1"
    for command in (["volume", "warm"], ["check", "content"]):
        cluster.cli(*command, old)
        assert_refused(cluster.cli(*command, f"volume/{released.name}@missing", check=False))
    cluster.cli("volume", "rollback", old, "-y")
    assert released.published() == {"model": b"1"}


def test_a_version_is_never_ignored(cluster, released, tmp_path):
    old = f"volume/{released.name}@old"
    for command in (
        ["volume", "delete", old, "-y"],
        ["volume", "rm", old, "/model"],
        ["volume", "prune", old, "--keep", 1, "-y"],
        ["volume", "commit", old],
        ["volume", "tag", old, "old", "--delete"],
        ["volume", "get", old, "/model", "-", "--at", 2],
        ["volume", "get", f"volume/{released.name}@", "/model", "-"],
        ["volume", "rollback", old, 2, "-y"],
        ["volume", "rollback", released.name, "-y"],
        ["volume", "clone", old, "nfs/other", "--to", "volume"],
        ["nfs", "rm", "nfs/share@1", "/model"],
        ["mount", old, tmp_path, "--at", 2],
        ["mount", f"volume/{released.name}@1", tmp_path, "--follow"],
        ["token", "create", "reader", "--volume", old],
        ["backup", tmp_path / "backup", old],
    ):
        assert cluster.cli(*command, check=False).returncode == 2, command
    assert (released.versions()[-2:], released.tags()) == ([1, 2], {"old": 1})


def test_a_mount_takes_a_version_or_follows_it(cluster, released, tmp_path):
    fixed, following = released.points = [tmp_path / "fixed", tmp_path / "following"]
    for point, options in ((fixed, []), (following, ["--follow"])):
        point.mkdir()
        cluster.cli("mount", f"volume/{released.name}@old", point, *options)
        assert files_in(point) == {"model": b"1"}
        assert_read_only(point)
    cluster.cli("volume", "tag", f"volume/{released.name}", "old", "--wait", "followers")
    assert ((fixed / "model").read_bytes(), (following / "model").read_bytes()) == (b"1", b"2")


@pytest.mark.parametrize("tag", ["@old", ""])
def test_run_follows(cluster, released, tmp_path, tag):
    point = tmp_path / "live"
    program = f"import sys\nfor _ in sys.stdin: print(open('{point}/model').read(), flush=True)"
    command = [cluster.program, "run", "--mount", f"volume/{released.name}{tag}:{point}:follow", "--", sys.executable, "-c", program]
    with subprocess.Popen(command, env=cluster.variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def read():
            print(file=process.stdin, flush=True)
            return process.stdout.readline().strip()

        assert read() == ("1" if tag else "2")
        released.tag("old", released.put({"model": b"3"}))
        wait_for(lambda: read() == "3")
    assert process.returncode == 0


@pytest.mark.parametrize(
    ("mount", "reason"),
    [
        ("data:/data", "must be volume/NAME"),
        ("volume/data@:/data", "neither a version number nor a tag"),
        ("volume/data@1:/data:follow", "only a tag can be followed"),
        ("volume/data:/data:folow", "SOURCE:PATH:follow"),
        ("nfs/share:/data:follow", "follow is for volumes"),
        ("nfs/share@hourly:/data:follow", "follow is for volumes"),
    ],
)
def test_run_explains_a_wrong_mount(cluster, mount, reason):
    assert_refused(cluster.cli("run", "--mount", mount, "--", "true", check=False), reason)


def test_a_name_that_is_also_a_mount_point_gets_a_warning(cluster, volume, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    volume.points.append(point := tmp_path / volume.name)
    point.mkdir()
    assert cluster.cli("volume", "commit", volume.name).stderr == ""
    volume.mount(*MANUAL, point=point)
    for verb in ["commit", "reload", "status"]:
        assert f"use ./{volume.name}" in cluster.cli("volume", verb, volume.name).stderr


def test_a_path_that_exists_is_a_mount_point(cluster, volume, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    name = f"volume/{volume.name}"
    assert json.loads(cluster.cli("volume", "status", name, "--json").stdout)["volume"]["id"] == volume.id
    volume.points.append(point := tmp_path / name)
    point.mkdir(parents=True)
    for command in (["commit", name], ["tag", name, "new"], ["warm", name]):
        assert_refused(cluster.cli("volume", *command, check=False), "no volume is mounted there", f"use {volume.name}")
    volume.mount(*MANUAL, point=point)
    (point / "file").write_bytes(b"staged")
    cluster.cli("volume", "commit", name)
    assert volume.published() == {"file": b"staged"}


def test_backup_takes_the_kind_unless_an_environment_has_that_name(cluster, released, tmp_path):
    name = f"volume/{released.name}"

    def saved(directory):
        return [entry["environment"] for entry in cluster.json("backup", directory, name)["filesystems"]]

    assert saved(tmp_path / "a") == ["main"]
    cluster.cli("restore", tmp_path / "a", name, "--as", f"{name}-restored")
    assert cluster.cli("volume", "get", f"{released.name}-restored", "/model", "-").stdout == "2"
    cluster.cli("environment", "create", "volume")
    cluster.cli("restore", tmp_path / "a", released.name, "--as", name)
    assert saved(tmp_path / "b") == ["volume"]
    assert "in the environment 'volume'" in cluster.cli("backup", tmp_path / "b", name).stderr
    cluster.cli("volume", "delete", released.name, "-e", "volume", "-y")
    cluster.cli("environment", "delete", "volume", "-y")


def test_backup_and_restore_find_an_environment_in_the_chosen_workspace(cluster, volume, tmp_path):
    team = ["--workspace", volume.name]
    cluster.cli("environment", "create", "main", *team)
    cluster.cli("volume", "create", volume.name, *team)

    def saved(name):
        return [entry["environment"] for entry in cluster.json("backup", tmp_path / "backup", name, *team)["filesystems"]]

    assert saved(f"default/main/{volume.name}") == ["main"]
    assert saved(f"main/{volume.name}") == [f"{volume.name}/main"]
    cluster.cli("restore", tmp_path / "backup", f"main/{volume.name}", "--as", "main/copy", *team)
    assert {entry["name"] for entry in cluster.json("volume", "list", *team)["filesystems"]} == {volume.name, "copy"}
    assert "all workspaces are covered" in cluster.cli("restore", tmp_path / "backup", *team, check=False).stderr
    assert "--workspace does not limit" in cluster.cli("backup", tmp_path / "backup", "--keep", 1, "-y", *team).stderr
