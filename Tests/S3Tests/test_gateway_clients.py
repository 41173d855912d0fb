"""Real S3 clients with their default settings."""

import os
import shutil
import subprocess

import boto3
import pytest
import s3fs

from clusters import wait_for
from gateways import MIB, Bucket, fails
from servers import tool

pytestmark = pytest.mark.one_node

# The large file exceeds the multipart threshold of boto3 and the AWS CLI.
FILES = {"empty": b"", "d/a +é": b"small", "d/e/large": os.urandom(9 * MIB)}


@pytest.fixture(autouse=True)
def workspace(gateway, monkeypatch, tmp_path):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", gateway.key[0])
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", gateway.key[1])
    monkeypatch.setenv("AWS_ENDPOINT_URL", gateway.endpoints[0])
    monkeypatch.chdir(tmp_path)
    write_files(tmp_path / "in")


def write_files(directory):
    (directory / "d/e").mkdir(parents=True)
    for key, data in FILES.items():
        (directory / key).write_bytes(data)


def read_files(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def run(program, *arguments):
    result = subprocess.run([tool(program), *arguments], capture_output=True, text=True, timeout=240)
    assert result.returncode == 0 and "ERROR" not in result.stderr, result.stderr


@pytest.mark.long(kind="nfs")
def test_boto3_transfer_manager(gateway, bucket, name, tmp_path):
    client = boto3.Session().client("s3", endpoint_url=gateway.endpoints[0])
    client.upload_file("in/d/e/large", name, "k")
    client.copy({"Bucket": name, "Key": "k"}, name, "copy")
    client.download_file(name, "copy", "out")
    assert (tmp_path / "out").read_bytes() == FILES["d/e/large"]


def test_boto3_creates_and_deletes_a_bucket(gateway, name):
    bucket = Bucket(gateway, name, gateway.clients[0])
    bucket.create_bucket()
    bucket.put("d/k")
    with fails("BucketNotEmpty"):
        bucket.delete_bucket()
    bucket.delete_object(Key="d/k")
    bucket.delete_bucket()
    with fails("NoSuchBucket"):
        bucket.listing()


@pytest.mark.long
def test_aws_cli(gateway, bucket, name, tmp_path):
    aws = ["aws", "--endpoint-url", gateway.endpoints[0], "s3"]
    run(*aws, "sync", "in", f"s3://{name}")
    run(*aws, "mb", f"s3://{name}-2")
    run(*aws, "cp", "--recursive", f"s3://{name}", f"s3://{name}-2")
    run(*aws, "mv", "--recursive", f"s3://{name}-2", "out")
    assert read_files(tmp_path / "out") == FILES
    with fails("BucketNotEmpty"):
        bucket.delete_bucket()
    run(*aws, "rb", "--force", f"s3://{name}")
    with fails("NoSuchBucket"):
        bucket.listing()


@pytest.mark.long
def test_rclone(gateway, bucket, name):
    remote = f":s3,provider=Other,env_auth,endpoint='{gateway.endpoints[0]}':{name}"
    bucket.put("stale/k")
    run("rclone", "sync", "in", remote)
    run("rclone", "check", "in", remote)
    assert {key: bucket.get(key) for key in bucket.listing()} == FILES
    run("rclone", "purge", remote)
    with fails("NoSuchBucket"):
        bucket.listing()


@pytest.mark.long
def test_python_s3fs(gateway, bucket, name, tmp_path):
    files = s3fs.S3FileSystem(endpoint_url=gateway.endpoints[0], skip_instance_cache=True)
    files.put("in", f"{name}/a", recursive=True)
    files.copy(f"{name}/a", f"{name}/b", recursive=True)
    files.get(f"{name}/b", "out", recursive=True)
    assert read_files(tmp_path / "out") == FILES
    files.rm([f"{name}/a", f"{name}/b"], recursive=True)
    assert bucket.listing() == []


@pytest.mark.long
def test_s3fs_fuse(gateway, bucket, name, tmp_path):
    mount = tmp_path / "mount"
    mount.mkdir()
    with subprocess.Popen([tool("s3fs"), name, mount, "-f", "-o", f"url={gateway.endpoints[0]},use_path_request_style"]) as process:
        try:
            wait_for(lambda: process.poll() is not None or mount.is_mount())
            assert mount.is_mount()
            write_files(mount / "a")
            (mount / "a").rename(mount / "b")
            (mount / "b/empty").chmod(0o600)
            assert read_files(mount / "b") == FILES == {key: bucket.get(f"b/{key}") for key in FILES}
            shutil.rmtree(mount / "b")
            assert bucket.listing() == []
        finally:
            process.terminate()
