"""Workspaces, apps and mount sources on the command line, as the SDK sees them."""

import io
import sys

import pytest

import atoll
from atoll.exception import NotFoundError

pytestmark = pytest.mark.one_node


def names(cluster, *options):
    return [value["name"] for value in cluster.json("volume", "list", *options)["filesystems"]]


def test_options_and_variables_choose_the_same_environment_as_in_the_sdk(cluster, name, monkeypatch):
    for environment in ("main", "dev"):
        cluster.cli("environment", "create", environment, "--workspace", name)
        atoll.Volume.objects.create(f"in-{environment}", client=cluster.client(workspace=name, environment=environment))
    cluster.cli("volume", "create", name)

    def check(expected):
        assert names(cluster) == [volume.name for volume in atoll.Volume.objects.list()] == [expected]

    assert names(cluster, "--workspace", name) == ["in-main"]
    assert names(cluster, "--workspace", name, "-e", "dev") == names(cluster, "-e", f"{name}/dev") == ["in-dev"]
    monkeypatch.setenv("ATOLL_WORKSPACE", name)
    check("in-main")
    monkeypatch.setenv("ATOLL_ENVIRONMENT", "dev")
    check("in-dev")
    assert names(cluster, "-e", "main") == ["in-main"]
    assert name in names(cluster, "--workspace", "default", "-e", "main")
    assert name in names(cluster, "-e", "default/main")
    assert atoll.Volume.from_name(name, environment_name="default/main").hydrate().name == name
    monkeypatch.setenv("ATOLL_WORKSPACE", "another")
    monkeypatch.setenv("ATOLL_ENVIRONMENT", f"{name}/dev")
    check("in-dev")


def test_the_environment_of_run_does_not_become_the_programs(cluster, name):
    """Existing scripts under `atoll run -e NAME` rely on their own commands defaulting to main."""
    cluster.cli("environment", "create", name)
    program = f"import atoll; atoll.Volume.objects.create({name!r})"
    cluster.cli("run", "--app", name, "-e", name, "--", sys.executable, "-c", program)
    assert name in names(cluster)
    assert names(cluster, "-e", name) == []


def test_a_network_file_system_is_an_app_that_can_be_stopped(cluster, name):
    cluster.cli("environment", "create", name)
    share = atoll.NetworkFileSystem.from_name("share", environment_name=name, create_if_missing=True).hydrate()
    atoll.Volume.objects.create("volume", environment_name=name)
    with atoll.NetworkFileSystem.ephemeral(environment_name=name):
        listed = cluster.json("app", "list", "-e", name)
        table = cluster.cli("app", "list", "-e", name).stdout
    [app] = listed["apps"]
    assert [value["id"] for value in listed["network_file_systems"]] == [share.object_id]
    rows = [line for line in table.splitlines() if not line.startswith("App ID")]
    assert [row.split()[0] for row in rows] == [app["id"], share.object_id]
    assert "deployed" in rows[1]

    assert cluster.cli("app", "stop", share.object_id, "-e", name, check=False).returncode != 0
    assert share.listdir("/") == []
    cluster.cli("app", "stop", share.object_id, "-e", name, "--yes")
    assert cluster.json("app", "list", "-e", name)["network_file_systems"] == []
    with pytest.raises(NotFoundError):
        atoll.NetworkFileSystem.from_name("share", environment_name=name).hydrate()


@pytest.mark.long
def test_run_mounts_a_version_and_a_subdirectory(cluster, name, tmp_path):
    volume = atoll.Volume.from_name(name, create_if_missing=True)
    versions = []
    for content in (b"old ", b"new "):
        with volume.batch_upload(force=True) as batch:
            batch.put_file(io.BytesIO(content), "/a@b/c/f")
        versions.append(batch.receipt.version)
    atoll.NetworkFileSystem.from_name(f"{name}-nfs", create_if_missing=True).write_file("/sub/f", io.BytesIO(b"shared"))
    old, new, shared = tmp_path / "old", tmp_path / "new", tmp_path / "shared"

    def run(mounts, *command, check=True):
        return cluster.cli("run", *(f"--mount={mount}" for mount in mounts), "--", *command, check=check)

    past = f"volume/{name}@{versions[0]}/a@b/c:{old}"
    assert run([past, f"nfs/{name}-nfs/sub:{shared}"], "cat", old / "f", shared / "f").stdout == "old shared"
    assert run([f"volume/{name}/a@b:{new}:ro"], "cat", new / "c/f").stdout == "new "
    assert "Read-only file system" in run([past], "touch", old / "g", check=False).stderr
    for source in (f"volume/{name}@", f"volume/{name}@x", f"volume/{name}@999", "volume/@1", f"nfs/{name}-nfs@1", f"volume/{name}/../x"):
        result = run([f"{source}:{old}"], "echo", "ran", check=False)
        assert (result.returncode != 0, result.stdout) == (True, ""), source
