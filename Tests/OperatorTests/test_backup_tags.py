"""Tagged versions in backups, and across garbage collection and restarts."""

import json
import os
import signal
import subprocess

import pytest

import test_backup
from clusters import wait_for
from deployments import atoll
from test_backup import UNBATCHED, Session, api, at, create, filesystems, intercepted, kill, noise, objects, put, refused, temporaries
from test_old_data import FIXTURES, NUMBERS

cluster = test_backup.cluster


def tag(deployment, filesystem, *names, **body):
    for name in names:
        api(deployment, "PUT", f"/filesystems/{filesystem}/tags/{name}", json=body)


def trees(deployment, name):
    """The tags and the tree of each tagged version, oldest first, and then the newest tree."""
    filesystem, names = filesystems(deployment)[f"main/{name}"]["id"], {}
    for entry in api(deployment, "GET", f"/filesystems/{filesystem}/tags").json()["tags"]:
        names.setdefault(entry["version"], []).append(entry["name"])
    tagged = [(names[version], Session(deployment, filesystem, version=version).tree()) for version in sorted(names)]
    return [*tagged, ([], Session(deployment, filesystem).tree())]


def create_releases(deployment, name):
    """Creates a volume with two tagged versions and a newer one. No two share content."""
    filesystem = create(deployment, "volume", name, kept_versions=1)
    for number, tags in enumerate([["stable"], ["canary", "next"], []]):
        put(deployment, filesystem, "model", noise(f"{name}{number}", UNBATCHED))
        put(deployment, filesystem, f"notes/{number}", b"small")
        tag(deployment, filesystem, *tags)
    return filesystem


def format_version(directory):
    return json.loads((directory / "atoll-backup.json").read_text())["version"]


def test_each_tagged_tree_is_restored_exactly(cluster, tmp_path):
    filesystem = create(cluster, "volume", "exact", kept_versions=1)
    tag(cluster, filesystem, "empty")
    session = Session(cluster, filesystem)
    test_backup.populate(session)
    session("set_xattr", path="/", name="system.posix_acl_default", **test_backup.encoded(value=test_backup.acl(9)))
    session("commit")
    tag(cluster, filesystem, "1.0", "stable")
    # Nothing of one restored tree may remain in the next.
    for name in ("user.root", "system.posix_acl_default"):
        session("remove_xattr", path="/", name=name)
    for path in ("/shared", "/large", "/empty", "/sparse", "/grown"):
        session("remove", path=path, recursive=True)
    session.write(b"/shared", (0, b"was a directory"))
    session("make_directory", path="/empty")
    session("commit")
    tag(cluster, filesystem, "2.0")
    expected = trees(cluster, "exact")

    cluster.cli("backup", tmp_path, "exact")
    assert cluster.json("backup", tmp_path, "exact")["added_bytes"] == 0
    cluster.cli("restore", tmp_path, "--as", "exact-copy")
    assert trees(cluster, "exact-copy") == expected


@pytest.mark.long
@pytest.mark.parametrize("kills", ["one", pytest.param("all", marks=pytest.mark.long)])
def test_a_killed_restore_resumes_with_every_tag(cluster, tmp_path, kills):
    name = f"killed-{kills}"
    create_releases(cluster, name)
    expected = trees(cluster, name)
    cluster.cli("backup", tmp_path, name)
    # Between the two tags of the second tree.
    points = [(b"/tags/next", 1)]
    if kills == "all":
        # Before the final rename, and at each step of each tree.
        points.append((f'"{name}-'.encode(), 1))
        points += [(marker, occurrence) for marker in (b"op=write", b"op=batch", b'"commit"', b"PUT /v1/") for occurrence in (1, 2, 3)]
    for number, (marker, occurrence) in enumerate(points):
        copy = f"{name}-{number}"
        assert intercepted(cluster, at(marker, kill, occurrence), "restore", tmp_path, "--as", copy).returncode == -signal.SIGKILL, marker
        assert f"main/{copy}" not in filesystems(cluster)
        cluster.cli("restore", tmp_path, "--as", copy)
        assert trees(cluster, copy) == expected, (marker, occurrence)
    assert not temporaries(cluster)


def test_verify_and_keep_cover_tagged_trees(cluster, tmp_path):
    filesystem = create(cluster, "volume", "kept")
    contents = {name: noise(name, 10_000) for name in ("retired", "stable")}
    for name, content in contents.items():
        put(cluster, filesystem, "model", content)
        tag(cluster, filesystem, name)
    put(cluster, filesystem, "model", b"newest")
    cluster.cli("backup", tmp_path, "kept")
    api(cluster, "DELETE", f"/filesystems/{filesystem}/tags/retired")
    cluster.cli("backup", tmp_path, "kept")
    stored = {path.read_bytes(): path for path in objects(tmp_path)}

    atoll("backup", tmp_path, "--keep", 1, "--yes")
    assert [name for name, content in contents.items() if stored[content].exists()] == ["stable"]
    cluster.cli("restore", tmp_path, "--as", "kept-copy")
    assert trees(cluster, "kept-copy") == trees(cluster, "kept")
    stored[contents["stable"]].write_bytes(bytes(10_000))
    refused(atoll("backup", tmp_path, "--verify", check=False), "does not match its SHA-256")
    refused(cluster.cli("restore", tmp_path, "--as", "damaged", check=False), "does not match its SHA-256")


def test_a_tag_that_moves_during_a_backup_is_saved_at_one_of_its_versions(cluster, tmp_path):
    filesystem = create_releases(cluster, "moving")
    before = trees(cluster, "moving")

    def release(_):
        tag(cluster, filesystem, "stable", "canary", "next")
        api(cluster, "POST", f"/filesystems/{filesystem}/prune", json={"keep": 1})

    def by_tag(versions):
        return {name: tree for names, tree in versions for name in names}

    result = intercepted(cluster, at(b'"list"', release), "backup", tmp_path, "moving")
    assert result.returncode == 0, result.stderr
    cluster.cli("restore", tmp_path, "--as", "moved")
    old, new, restored = map(by_tag, [before, trees(cluster, "moving"), trees(cluster, "moved")])
    assert all(restored[name] in (old[name], new[name]) for name in old)


def test_a_directory_of_format_1_is_raised_by_the_first_tag(cluster, tmp_path):
    subprocess.run(["tar", "-xf", FIXTURES / "backup-format-1.tar.xz", "--no-same-owner", "-C", tmp_path], check=True)
    cluster.cli("restore", tmp_path)
    assert test_backup.get(cluster, "main/archived", "chunked") == NUMBERS.encode()
    filesystem, original = filesystems(cluster)["main/archived"]["id"], trees(cluster, "archived")
    cluster.cli("backup", tmp_path, "archived")
    assert format_version(tmp_path) == 1

    tag(cluster, filesystem, "original")
    put(cluster, filesystem, "chunked", b"replaced")
    cluster.cli("backup", tmp_path, "archived")
    assert format_version(tmp_path) == 2
    assert json.loads(atoll("backup", tmp_path, "--verify", "--json").stdout) == {"verified": [3, 2, 1]}
    for number, expected in [(1, original), (3, trees(cluster, "archived"))]:
        cluster.cli("restore", tmp_path, "--from", number, "--as", f"archived-{number}")
        assert trees(cluster, f"archived-{number}") == expected


def test_a_released_backup_of_format_2_is_restored_and_extended(cluster, tmp_path):
    subprocess.run(["tar", "-xf", FIXTURES / "backup-format-2.tar.xz", "--no-same-owner", "-C", tmp_path], check=True)
    assert format_version(tmp_path) == 2
    cluster.cli("restore", tmp_path, "--as", "released")
    assert cluster.cli("volume", "get", "released", "/chunked", "-", "--at", "original").stdout == NUMBERS
    assert test_backup.get(cluster, "main/released", "chunked") == b"replaced\n"
    assert test_backup.get(cluster, "main/released", "inline") == b"inline\n"
    cluster.cli("backup", tmp_path, "released")
    assert json.loads(atoll("backup", tmp_path, "--verify", "--json").stdout) == {"verified": [2, 1]}


@pytest.mark.parametrize("version", [1, 2])
def test_a_released_backup_is_converted_to_an_encrypted_one(cluster, tmp_path, version):
    old, new, key = (tmp_path / name for name in ["old", "new", "key"])
    old.mkdir()
    key.write_bytes(os.urandom(32))
    subprocess.run(["tar", "-xf", FIXTURES / f"backup-format-{version}.tar.xz", "--no-same-owner", "-C", old], check=True)
    atoll("backup", old, "--copy-to", new, "--new-key-file", key)
    assert (format_version(old), format_version(new)) == (version, 3)
    cluster.cli("restore", old, "--as", f"plain-{version}")
    cluster.cli("restore", new, "--as", f"encrypted-{version}", "--key-file", key)
    assert trees(cluster, f"encrypted-{version}") == trees(cluster, f"plain-{version}")


@pytest.mark.long
def test_tagged_content_survives_garbage_collection_and_a_snapshot(deploy):
    deployment = deploy()
    node = deployment.nodes[0]
    node.config["limits"] = {"garbage_grace_s": 1}
    filesystem = create_releases(deployment.start(), "models")
    expected, tags = trees(deployment, "models")[:-1], deployment.json("volume", "tags", "models")
    put(deployment, filesystem, "model", b"makes the newest chunks garbage")
    # A node saves a snapshot after 64 MiB of log entries.
    session = Session(deployment, filesystem)
    for number in range(1100):
        session("set_xattr", path="/model", name="user.filler", value=f"{number:064000}")
        session("commit")
    wait_for(lambda: any(node.directory.glob("data/snapshots/*/*.snap")))

    # The first restart ends the sessions, which would keep the content too. The second empties the cache.
    node.kill()
    deployment.start()
    wait_for(lambda: deployment.json("gc")["nodes"][0]["swept_chunks"], timeout=180)
    node.kill()
    deployment.start()
    assert deployment.json("volume", "tags", "models") == tags
    assert trees(deployment, "models")[:-1] == expected
