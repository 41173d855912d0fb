"""Encrypted buckets and backups, and the reader in docs/examples."""

import contextlib
import hashlib
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bucket_nodes import MIB, Files, attach, metric, restart, restart_cold, wait_for_uploads
from clusters import wait_for
from deployments import atoll

READER = Path(__file__).parents[2] / "docs/examples/decrypt.py"
MARKER = os.urandom(24).hex().encode()


def make_key(path):
    path.write_bytes(os.urandom(32))
    path.chmod(0o600)
    return path


@pytest.fixture
def key(tmp_path):
    return make_key(tmp_path / "key")


@pytest.fixture
def other_key(tmp_path):
    return make_key(tmp_path / "other-key")


def decrypt(*arguments, check=True):
    return subprocess.run([sys.executable, READER, *arguments], capture_output=True, check=check)


def put_marked(files, tmp_path):
    """One chunk that does not compress. Returns its content."""
    content = os.urandom(10_000) + MARKER + os.urandom(10_000)
    (tmp_path / "marked").write_bytes(content)
    files.cli("put", tmp_path / "marked", "/secret-name")
    files.digests["/secret-name"] = hashlib.sha256(content).digest()
    return content


def download(server, bucket):
    """A node that has just started replaces its claim on the prefix, so a listed object can be gone."""

    def attempt():
        with contextlib.suppress(server.client.exceptions.NoSuchKey):
            return [{name: server.client.get_object(Bucket=bucket, Key=name)["Body"].read() for name in server.objects(bucket)}]

    return wait_for(attempt)[0]


def tree(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def materialise(objects, directory):
    for name, content in objects.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)
    return directory


def leaks(objects, content):
    digest = hashlib.sha256(content)
    secrets = [MARKER, b"secret-name", b"volume-data", digest.digest(), digest.hexdigest().encode()]
    return [name for name, stored in objects.items() if any(secret in name.encode() + stored for secret in secrets)]


def findings(deployment, subject):
    return [each for each in deployment.json("doctor", check=False)["findings"] if each["what"].startswith(subject)]


def is_confirmed(deployment):
    return [each["grade"] for each in findings(deployment, "bucket key")] == ["ok"]


def refusal(node):
    node.kill()
    node.start()
    assert node.process.wait(60) != 0
    return node.log.splitlines()[-1]


def test_a_bucket_hides_content_and_the_reader_decrypts_it(deploy, minio, key, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio, key_file=str(key))
    files = Files(deployment.start())
    content = put_marked(files, tmp_path)
    files.put("/large", 5 * MIB)
    restart_cold(node)
    files.verify()
    objects = download(minio, bucket)
    assert not leaks(objects, content)
    copy = materialise(objects, tmp_path / "bucket")
    assert any(content in decrypt(key, "pack", pack).stdout for pack in copy.rglob("*.pack"))
    wait_for(lambda: is_confirmed(deployment))
    assert not findings(deployment, "bucket of")


@pytest.mark.long
def test_a_wrong_or_missing_key_refuses_to_start_and_the_key_can_be_replaced(deploy, minio, key, other_key, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio, key_file=str(key))
    files = Files(deployment.start())
    files.put("/file", 3 * MIB)
    restart_cold(node)
    node.kill()
    before, settings = download(minio, bucket), node.config["object_store"]
    del settings["key_file"]
    assert "no key was given" in refusal(node)
    (tmp_path / "short").write_bytes(b"password")
    for path, cause in [(other_key, "not with key"), (tmp_path / "absent", "No such file"), (tmp_path / "short", "8 bytes")]:
        settings["key_file"] = str(path)
        assert cause in refusal(node)
    assert download(minio, bucket) == before

    settings |= {"key_file": str(other_key), "previous_key_files": [str(key)]}
    restart(node)
    wait_for(lambda: is_confirmed(deployment))
    del settings["previous_key_files"]
    restart_cold(node)
    files.verify()
    after = download(minio, bucket)
    assert all(after[name] == stored for name, stored in before.items() if name.endswith(".pack"))
    pack = next(materialise(after, tmp_path / "bucket").rglob("*.pack"))
    assert decrypt(other_key, "pack", pack).stdout and decrypt(key, "pack", pack, check=False).returncode != 0

    node.kill()
    (node.directory / "data/chunks/keys.json").unlink()
    settings["key_file"] = str(key)
    assert "not with key" in refusal(node)
    settings["key_file"] = str(other_key)
    restart(node)
    files.verify()


@pytest.mark.long
def test_an_unencrypted_bucket_is_converted(deploy, minio, key, tmp_path):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio)
    files = Files(deployment.start())
    content = put_marked(files, tmp_path)
    files.put("/large", 20 * MIB)
    restart_cold(node)
    assert leaks(download(minio, bucket), content)
    assert "not encrypted" in findings(deployment, "bucket of")[0]["text"]

    node.config["object_store"]["key_file"] = str(key)
    restart(node)
    files.verify()
    wait_for(lambda: metric(node, "unencrypted_bytes") == 0)
    restart_cold(node)
    files.verify()
    assert not leaks(download(minio, bucket), content) and not findings(deployment, "bucket of")


@pytest.mark.long
def test_the_old_key_is_needed_until_the_packs_of_a_lost_node_are_adopted(deploy, minio, key, other_key):
    deployment = deploy(3)
    *survivors, lost = deployment.nodes
    bucket = minio.make_bucket()
    for node, founder in zip(deployment.nodes, lost.config["bootstrap"], strict=True):
        node.region = node.config["node"]["region"] = founder["region"] = "region"
        attach(node, minio, bucket, key_file=str(key))
    files = Files(deployment.start())
    files.put("/file", 8 * MIB)
    wait_for(lambda: minio.packs(bucket, f"packs/{deployment.id}/node-3/"))
    lost.kill()

    def restart_with(**settings):
        for node in survivors:
            node.config["object_store"] |= settings
            restart(node)

    restart_with(key_file=str(other_key), previous_key_files=[str(key)])
    wait_for(lambda: f"by {lost.name};" in findings(deployment, "bucket key")[0]["text"])
    restart_with(previous_key_files=[])
    wait_for(lambda: deployment.cli("node", "remove", lost.name, "--force", "--yes", check=False).returncode == 0)
    wait_for(lambda: any("previous_key_files" in node.log for node in survivors))
    assert not is_confirmed(deployment) and minio.packs(bucket, f"packs/{deployment.id}/node-3/")
    restart_with(previous_key_files=[str(key)])
    wait_for(lambda: is_confirmed(deployment))
    wait_for(lambda: not minio.packs(bucket, f"packs/{deployment.id}/node-3/"))
    restart_with(previous_key_files=[])
    for node in survivors:
        restart_cold(node)
    files.verify()


@pytest.mark.long
def test_a_changed_pack_is_never_served(deploy, minio, key):
    deployment = deploy()
    [node] = deployment.nodes
    bucket = attach(node, minio, key_file=str(key))
    files = Files(deployment.start())
    files.put("/file", MIB)
    wait_for_uploads(node)
    for name in minio.packs(bucket):
        stored = bytearray(minio.client.get_object(Bucket=bucket, Key=name)["Body"].read())
        stored[len(stored) // 2] ^= 1
        minio.client.put_object(Bucket=bucket, Key=name, Body=bytes(stored))
    restart_cold(node)
    assert files.get("/file", check=False).returncode != 0


@pytest.fixture(params=["directory", "bucket"])
def place(request, tmp_path, minio):
    """A location for backups, and a function that returns its objects."""
    if request.param == "directory":
        return tmp_path / "backups", lambda: tree(tmp_path / "backups")
    bucket = minio.make_bucket()
    return f"s3://{bucket}", lambda: download(minio, bucket)


@pytest.mark.long
def test_an_encrypted_backup_is_incremental_and_needs_its_key(files, minio, place, key, other_key, tmp_path):
    location, objects = place

    def backup(*options, **more):
        return files.deployment.cli("backup", location, *options, variables=minio.variables, **more)

    content = put_marked(files, tmp_path)
    files.put("/first", 3 * MIB)
    files.cli("tag", "release")
    backup("--key-file", key)
    files.put("/second", MIB)
    assert MIB <= json.loads(backup("--key-file", key, "--json").stdout)["added_bytes"] < 2 * MIB
    before = objects()
    assert not leaks(before, content)
    copy = materialise(before, tmp_path / "copy")
    assert b"volume-data" in decrypt(key, "backup", copy, "backups/2").stdout
    assert decrypt(key, "backup", copy, hashlib.sha256(content).hexdigest()).stdout == content

    for options in [[], ["--list"], ["--verify"], ["--keep", 1, "--yes"], ["--new-key-file", other_key]]:
        assert "no key was given" in backup(*options, check=False).stderr
        assert "not with key" in backup(*options, "--key-file", other_key, check=False).stderr
    assert objects() == before

    for _ in range(2):
        backup("--key-file", key, "--new-key-file", other_key)
    assert {name for name, stored in objects().items() if before[name] != stored} == {"atoll-backup.json", "atoll-backup-copy.json"}
    assert backup("--key-file", key, "--list", check=False).returncode == 1
    backup("--key-file", other_key, "--keep", 1, "--yes")
    assert json.loads(backup("--key-file", other_key, "--verify", "--json").stdout)["verified"] == [2]
    files.restore_and_verify(location, "--key-file", other_key, variables=minio.variables)


def test_a_changed_or_swapped_backup_object_is_noticed(files, key, tmp_path):
    directory = tmp_path / "backups"
    files.put("/file", 2 * MIB)
    for _ in range(2):
        files.deployment.cli("backup", directory, "--key-file", key)
    intact = tree(directory)
    largest = max(intact, key=lambda name: len(intact[name]))
    for damage in [
        {largest: intact[largest][:-1]},
        {largest: intact[largest][:100] + b"changed!" + intact[largest][108:]},
        {"backups/2": intact["backups/1"]},
        {"atoll-backup-copy.json": b""},
    ]:
        materialise(intact | damage, directory)
        result = atoll("backup", directory, "--key-file", key, "--verify", check=False)
        assert result.returncode == 1 and next(iter(damage)) in result.stderr

    marker = json.loads(intact["atoll-backup.json"])
    materialise(
        intact | {"atoll-backup.json": json.dumps({"format": "atoll-backup", "version": 1, "id": marker["id"]}).encode()}, directory
    )
    (directory / "atoll-backup-copy.json").unlink()
    assert "not encrypted" in files.deployment.cli("backup", directory, "--key-file", key, check=False).stderr
    assert not (directory / "backups/3").exists()


def test_a_foreign_marker_never_replaces_the_copy_of_the_data_key(files, key, tmp_path):
    for name, options in [("own", ["--key-file", key]), ("encrypted", ["--key-file", key]), ("plain", [])]:
        files.deployment.cli("backup", tmp_path / name, *options)
        if name != "own":
            shutil.copy(tmp_path / name / "atoll-backup.json", tmp_path / "own")
            before = tree(tmp_path / "own")
            assert "atoll-backup-copy.json" in files.deployment.cli("backup", tmp_path / "own", *options, check=False).stderr
            assert tree(tmp_path / "own") == before


def test_nothing_is_written_under_markers_that_open_no_backup(files, key, tmp_path):
    own = tmp_path / "own"
    files.deployment.cli("backup", own, "--key-file", key)
    for name, options in [("encrypted", ["--key-file", key]), ("plain", [])]:
        files.deployment.cli("backup", tmp_path / name, *options)
        (own / "atoll-backup-copy.json").unlink()
        for marker in (tmp_path / name).glob("atoll-backup*.json"):
            shutil.copy(marker, own)
        before = tree(own)
        assert "opens with its atoll-backup.json" in files.deployment.cli("backup", own, *options, check=False).stderr
        assert tree(own) == before


def test_a_copy_must_be_separate_from_its_source(files, minio, key, tmp_path):
    old, url = tmp_path / "old", f"s3://{minio.make_bucket()}/old"
    for location in [old, url]:
        files.deployment.cli("backup", location, "--key-file", key, variables=minio.variables)
    (tmp_path / "link").symlink_to(old)
    shutil.copytree(old, tmp_path / "twin")
    for source, target in [(old, old), (old, tmp_path / "link/new/deep"), (old, tmp_path / "twin"), (url, f"{url}/"), (url, f"{url}/new")]:
        options = ["--key-file", key, "--copy-to", target, "--new-key-file", key]
        assert "not separate" in atoll("backup", source, *options, variables=minio.variables, check=False).stderr
    assert not (old / "new").exists()


@pytest.mark.long
def test_unencrypted_backups_are_copied_to_an_encrypted_place(files, minio, place, key, tmp_path):
    (location, objects), old = place, tmp_path / "old"
    content = put_marked(files, tmp_path)
    for name in ["/first", "/second"]:
        files.put(name, MIB)
        files.deployment.cli("backup", old)
    before = tree(old)
    assert leaks(before, content)
    assert "--copy-to" in files.deployment.cli("backup", old, "--key-file", key, check=False).stderr
    for _ in range(2):
        copied = atoll("backup", old, "--copy-to", location, "--new-key-file", key, "--json", variables=minio.variables)
        assert json.loads(copied.stdout)["copied"] == [1, 2]
    assert tree(old) == before and not leaks(objects(), content)
    shutil.rmtree(old)
    files.restore_and_verify(location, "--key-file", key, variables=minio.variables)
