"""The trash, and snapshots of network file systems."""

import contextlib
import errno
import json
import os
import shutil
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

from clusters import PLAIN_HTTP, wait_for
from deployments import Deployment
from runbooks import refusal

needs_fuse = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/fuse"), reason="needs root and FUSE")
KINDS = ["volume", "nfs"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, isolated_environment):
    deployment = Deployment(tmp_path_factory.mktemp("undo"), 2)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


def create(cluster, kind, *options, text="one"):
    name = uuid.uuid4().hex
    created = cluster.json(kind, "create", name, *options)
    cluster.cli(kind, "put", created["id"], "-", "/dir/file", input=text)
    return name, created["id"]


def read(cluster, kind, name, **options):
    return cluster.cli(kind, "get", name, "/dir/file", "-", **options).stdout


def trash(cluster, kind, **options):
    return [row["id"] for row in cluster.json(kind, "list", "--deleted", "--all-environments", **options)["filesystems"]]


def request(cluster, method, path, token=None, **options):
    headers = {"authorization": f"Bearer {token or cluster.token}"}
    return httpx.request(method, f"http://{cluster.nodes[0].address}/v1{path}", headers=headers, timeout=60, **PLAIN_HTTP, **options)


def writer_token(cluster, environment="main"):
    body = {"scopes": [{"environment": environment, "write": True}]}
    return request(cluster, "POST", "/tokens", json=body).raise_for_status().json()["token"]


@contextlib.contextmanager
def mounted(cluster, source, point, *options):
    point.mkdir(exist_ok=True)
    cluster.cli("mount", source, point, *options)
    try:
        yield point
    finally:
        if f" {point} " in Path("/proc/mounts").read_text() and cluster.cli("unmount", point, check=False).returncode != 0:
            subprocess.run(["umount", "--lazy", point], check=False)


@pytest.mark.long
def test_a_volume_returns_with_its_versions_tags_and_regions(cluster):
    name, volume = create(cluster, "volume", "--replicate-to", "region-1")
    cluster.cli("volume", "tag", name, "first")
    cluster.cli("volume", "put", name, "-", "/dir/file", "--force", input="two")
    before = request(cluster, "GET", f"/filesystems/{volume}").json()
    assert f"atoll volume undelete {volume}" in cluster.cli("volume", "delete", name, "--yes").stderr
    assert f"atoll volume undelete {volume}" in refusal(cluster, "volume", "ls", name) and "in the trash" in cluster.cli("du").stderr
    assert volume in trash(cluster, "volume", node=cluster.nodes[1]) and volume not in trash(cluster, "nfs")
    assert volume not in cluster.cli("app", "list", "--json").stdout + cluster.cli("volume", "list").stdout

    cluster.cli("volume", "undelete", name, node=cluster.nodes[1])
    assert request(cluster, "GET", f"/filesystems/{volume}").json() == before
    assert (read(cluster, "volume", name), read(cluster, "volume", f"{name}@first")) == ("two", "one")
    assert volume not in trash(cluster, "volume")


@pytest.mark.parametrize("kind", KINDS)
def test_a_reused_or_ambiguous_name_is_refused(cluster, kind):
    name, first = create(cluster, kind)
    cluster.cli(kind, "delete", name, "--yes")
    second = cluster.json(kind, "create", name)["id"]
    assert "--as" in refusal(cluster, kind, "undelete", name)
    cluster.cli(kind, "delete", name, "--yes")
    message = refusal(cluster, kind, "undelete", name)
    assert first in message and second in message
    assert cluster.json(kind, "undelete", first, "--as", f"{name}-2")["id"] == first
    assert read(cluster, kind, f"{name}-2") == "one"


def test_a_new_environment_of_the_same_name_does_not_inherit_the_trash(cluster):
    cluster.cli("environment", "create", "team")
    name, volume = create(cluster, "volume", "-e", "team")
    cluster.cli("volume", "delete", volume, "--yes")
    cluster.cli("environment", "delete", "team", "--yes")
    assert "create the environment" in refusal(cluster, "volume", "undelete", name, "-e", "team")
    cluster.cli("environment", "create", "team")
    newcomer = {"ATOLL_TOKEN": writer_token(cluster, "team")}
    assert trash(cluster, "volume", variables=newcomer) == []
    refusal(cluster, "volume", "undelete", volume, variables=newcomer)
    cluster.cli("volume", "undelete", name, "-e", "team")
    assert read(cluster, "volume", volume) == "one"


def test_only_an_admin_destroys(cluster):
    token = writer_token(cluster)
    (_, share), (_, gone) = create(cluster, "nfs"), create(cluster, "nfs")
    assert request(cluster, "POST", f"/filesystems/{share}/snapshots", token, json={"name": "s"}).status_code == 201
    assert request(cluster, "DELETE", f"/filesystems/{gone}", token).status_code == 204
    for method, path in [
        ("DELETE", f"/filesystems/{share}/snapshots/s"),
        ("PUT", f"/filesystems/{share}/snapshot-schedule"),
        ("DELETE", f"/filesystems/{share}/snapshot-schedule"),
        ("DELETE", f"/filesystems/{share}?permanent=true"),
        ("DELETE", f"/trash/{gone}"),
        ("DELETE", "/trash"),
        ("POST", "/gc"),
    ]:
        assert request(cluster, method, path, token).status_code == 403, path
    assert request(cluster, "DELETE", f"/filesystems/{share}/tags/s", token).is_client_error
    assert request(cluster, "POST", f"/filesystems/{share}/prune", token, json={"keep": 1}).is_client_error
    assert read(cluster, "nfs", f"{share}@s") == "one" and gone in trash(cluster, "nfs", variables={"ATOLL_TOKEN": token})

    for target in [share, gone]:
        cluster.cli("nfs", "delete", target, "--permanent", "--yes")
    assert not {share, gone} & set(trash(cluster, "nfs"))


@pytest.mark.long
def test_gc_empties_the_trash_and_says_so(cluster, tmp_path):
    name, volume = create(cluster, "volume")
    (tmp_path / "large").write_bytes(os.urandom(4 << 20))
    cluster.cli("volume", "put", name, tmp_path / "large", "/large")
    cluster.cli("volume", "delete", name, "--yes")
    assert cluster.json("gc", "--keep-trash")["freed_bytes"] < 1 << 20 and volume in trash(cluster, "volume")
    result = cluster.cli("gc", "--json")
    report = json.loads(result.stdout)
    assert name in result.stderr and volume in [row["id"] for row in report["emptied_trash"]] and report["freed_bytes"] >= 4 << 20
    assert "atoll gc" in refusal(cluster, "volume", "undelete", name)

    _, volume = create(cluster, "volume")
    cluster.cli("volume", "delete", volume, "--yes")
    request(cluster, "POST", "/gc").raise_for_status()
    assert trash(cluster, "volume") == []


def test_the_trash_can_be_turned_off(deploy):
    deployment = deploy()
    deployment.nodes[0].config["limits"] = {"trash_s": 0}
    name, _ = create(deployment.start(), "volume")
    assert deployment.cli("volume", "delete", name, "--yes").stderr == "" and trash(deployment, "volume") == []


@pytest.mark.long
def test_files_return_from_a_scheduled_snapshot_after_a_restart(deploy):
    cluster = deploy().start()
    name, _ = create(cluster, "nfs")
    cluster.cli("nfs", "snapshot", "schedule", name, "--every", "1s", "--keep", 5)
    snapshot = wait_for(lambda: cluster.json("nfs", "snapshot", "list", name)["snapshots"])[0]["name"]
    cluster.cli("nfs", "rm", name, "/dir", "-r")
    cluster.cli("nfs", "delete", name, "--yes")
    cluster.kill()
    cluster.start()
    wait_for(lambda: cluster.cli("nfs", "undelete", name, check=False).returncode == 0)
    cluster.cli("gc")
    assert cluster.json("nfs", "snapshot", "list", name)["schedule"] == {"every_s": 1, "keep": 5}
    assert read(cluster, "nfs", f"{name}@{snapshot}") == "one"
    cluster.cli("nfs", "clone", f"{name}@{snapshot}", "copy")
    assert read(cluster, "nfs", "copy") == "one" and cluster.json("nfs", "snapshot", "list", "copy")["snapshots"] == []
    assert "no such snapshot" in refusal(cluster, "nfs", "ls", f"{name}@missing")


def test_concurrent_temporary_snapshots_get_distinct_names_and_expire(cluster):
    name, identifier = create(cluster, "nfs")
    assert cluster.json("nfs", "snapshot", "create", name, "lasting")["expires_at"] is None
    [columns, _] = [line.split("\t") for line in cluster.cli("nfs", "snapshot", "list", name).stdout.splitlines()]

    def take(_):
        return request(cluster, "POST", f"/filesystems/{identifier}/snapshots", json={"temporary": True}).json()

    with ThreadPoolExecutor(4) as pool:
        taken = list(pool.map(take, range(4)))
    assert len({row["name"] for row in taken if row["name"].startswith("undo-")}) == 4
    assert {row["expires_at_ns"] - row["created_at_ns"] for row in taken} == {86_400 * 10**9}
    lasting, temporary, *_ = [line.split("\t") for line in cluster.cli("nfs", "snapshot", "list", name).stdout.splitlines()]
    assert lasting == [*columns, "-"] and temporary[-1][0].isdigit() and len(temporary) == len(lasting)


@needs_fuse
@pytest.mark.long
def test_the_schedule_keeps_a_mounted_snapshot(cluster, tmp_path):
    name, _ = create(cluster, "nfs")

    def snapshots():
        return [row["name"] for row in cluster.json("nfs", "snapshot", "list", name)["snapshots"]]

    cluster.cli("nfs", "snapshot", "schedule", name, "--every", "1s", "--keep", 1)
    [old] = wait_for(snapshots)
    with mounted(cluster, f"nfs/{name}@{old}", tmp_path / "past") as past:
        cluster.cli("nfs", "rm", name, "/dir", "-r")
        wait_for(lambda: snapshots()[-1] != old)
        assert snapshots()[0] == old and (past / "dir/file").read_text() == "one"


@needs_fuse
def test_a_mount_of_a_snapshot_recovers_from_rm(cluster, tmp_path):
    name, _ = create(cluster, "nfs")
    large = os.urandom(3 << 20)
    with mounted(cluster, f"nfs/{name}", tmp_path / "live") as live:
        (live / "dir/large").write_bytes(large)
        cluster.cli("nfs", "snapshot", "create", name, "before")
        (live / "dir/file").write_text("changed")
        with mounted(cluster, f"nfs/{name}@before", tmp_path / "past") as past:
            shutil.rmtree(live / "dir")
            shutil.copytree(past / "dir", live / "dir")
            with pytest.raises(OSError) as refused:
                (past / "new").touch()
        assert refused.value.errno == errno.EROFS
        assert (live / "dir/large").read_bytes() == large and read(cluster, "nfs", name) == "one"


@needs_fuse
@pytest.mark.parametrize("kind", KINDS)
def test_a_mount_fails_in_the_trash_and_works_after_an_undelete(cluster, kind, tmp_path):
    name, _ = create(cluster, kind)
    with mounted(cluster, f"{kind}/{name}", tmp_path / "mount") as mount:
        cluster.cli(kind, "delete", name, "--yes")
        with pytest.raises(OSError) as refused:
            (mount / "dir/file").read_text()
        assert refused.value.errno == errno.ESTALE
        cluster.cli(kind, "undelete", name)
        assert (mount / "dir/file").read_text() == "one"
        (mount / "dir/file").write_text("two")
    assert read(cluster, kind, name) == "two"


@needs_fuse
@pytest.mark.parametrize("options", [[], ["--read-only"]])
def test_commands_on_a_mount_in_the_trash_name_the_undelete(cluster, tmp_path, options):
    name, _ = create(cluster, "volume")
    with mounted(cluster, f"volume/{name}", tmp_path / "mount", "--attribute-cache", 0, *options) as mount:
        cluster.cli("volume", "delete", name, "--yes")
        with pytest.raises(OSError, match="Stale"):
            (mount / "dir/file").read_text()
        for command in ("status", "reload"):
            assert "undelete" in refusal(cluster, "volume", command, mount)
        cluster.cli("volume", "undelete", name)


@needs_fuse
@pytest.mark.long
def test_an_exclusive_mount_that_ends_in_the_trash_loses_nothing_and_blocks_nobody(cluster, tmp_path):
    name, _ = create(cluster, "volume")
    point, options = tmp_path / "mount", ["--exclusive", "--commit-every", 0]
    with mounted(cluster, f"volume/{name}", point, *options):
        with (point / "synced").open("w") as file:
            file.write("precious")
            file.flush()
            os.fsync(file)
        cluster.cli("volume", "delete", name, "--yes")
        assert "cannot be recovered" not in refusal(cluster, "unmount", point)
    assert "still claimed" in cluster.cli("volume", "undelete", name).stderr
    with mounted(cluster, f"volume/{name}", point, *options):
        assert (point / "synced").read_text() == "precious"
        cluster.cli("volume", "commit", point)
        cluster.cli("volume", "delete", name, "--yes")
    assert cluster.cli("volume", "undelete", name).stderr == ""
    cluster.cli("volume", "put", name, "-", "/new", input="new")


@needs_fuse
def test_run_mounts_a_snapshot_beside_its_file_system(cluster, tmp_path):
    name, _ = create(cluster, "nfs")
    cluster.cli("nfs", "snapshot", "create", name, "before")
    cluster.cli("nfs", "rm", name, "/dir", "-r")
    assert "nfs snapshot delete" in refusal(cluster, "nfs", "delete", f"{name}@before", "--yes", code=2)
    old, new = tmp_path / "old", tmp_path / "new"
    cluster.cli("run", "--mount", f"nfs/{name}@before:{old}", "--mount", f"nfs/{name}:{new}", "--", "cp", "-a", old / "dir", new)
    assert read(cluster, "nfs", name) == "one"


@pytest.mark.long
def test_the_trash_gives_way_to_the_limit_on_files(deploy, tmp_path):
    cluster = deploy()
    cluster.nodes[0].config["limits"] = {"files": 1_000}
    cluster.start()
    for number in range(400):
        (tmp_path / str(number)).touch()
    deleted = []
    for _ in range(4):
        deleted.append(create(cluster, "volume")[1])
        cluster.cli("volume", "put", deleted[-1], tmp_path, "/many")
        cluster.cli("volume", "delete", deleted[-1], "--yes")
    wait_for(lambda: deleted[0] not in trash(cluster, "volume"))
    assert deleted[-1] in trash(cluster, "volume") and "limit of files" in cluster.nodes[0].log


@needs_fuse
@pytest.mark.long
def test_a_full_disk_gets_the_space_of_the_trash_back(deploy, tmp_path):
    cluster = deploy()
    data = cluster.nodes[0].directory / "data"
    data.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=192m", "none", data], check=True)
    try:
        cluster.nodes[0].config["limits"] = {"disk_reserve_bytes": 64 << 20}
        (old, _), (new, _) = create(cluster.start(), "volume"), create(cluster, "volume")
        for name in [old, new]:
            (tmp_path / name).write_bytes(os.urandom(70 << 20))
        cluster.cli("volume", "put", old, tmp_path / old, "/large")
        cluster.cli("volume", "delete", old, "--yes")
        assert "full" in refusal(cluster, "volume", "put", new, tmp_path / new, "/large")
        wait_for(lambda: "garbage collection ended" in cluster.nodes[0].log)
        cluster.cli("volume", "put", new, tmp_path / new, "/large")
        assert "a disk ran low" in refusal(cluster, "volume", "undelete", old)
    finally:
        cluster.kill()
        subprocess.run(["umount", data], check=True)
