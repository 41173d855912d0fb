"""`atoll up --object-store`."""

import os

import pytest

from clusters import Cluster, wait_for

UP = ["up", "--detach", "--regions", "a,b", "--map", "none"]


@pytest.fixture
def local(minio, tmp_path, monkeypatch):
    for name, value in minio.variables.items():
        monkeypatch.setenv(name, value)
    cluster = Cluster(tmp_path / "cluster")
    yield cluster
    cluster.cli("down", check=False)


@pytest.mark.long
def test_each_region_keeps_its_bucket(local, minio, tmp_path, monkeypatch):
    a, b = minio.make_bucket(), minio.make_bucket()
    local.cli(*UP, "--object-store", f"s3://{a}", "--object-store", f"b=s3://{b}/prefix", "--object-cache", "16MiB")
    local.cli("down")
    assert "already has other settings" in local.cli(*UP, "--object-store", f"a=s3://{b}", check=False).stderr
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    local.cli("up", "--detach")
    (tmp_path / "file").write_bytes(os.urandom(6 << 20))
    local.cli("volume", "create", "data")
    local.cli("volume", "put", "data", tmp_path / "file")
    for bucket, node in [(a, "/node-1/"), (b, "/node-2/")]:
        wait_for(lambda bucket=bucket: minio.packs(bucket))
        assert all(node in key for key in minio.objects(bucket))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--object-store bucket", "invalid bucket URL"),
        ("--object-store s3://missing", "NoSuchBucket"),
        ("--object-store c=URL", "unknown region 'c'"),
        ("--object-store a=URL --object-store a=URL/other", "only one bucket"),
        ("--object-store URL --object-cache 1MiB", "at least 16MiB"),
        ("--object-cache 1GiB", "needs --object-store"),
    ],
)
def test_wrong_input_creates_no_cluster(local, minio, options, message):
    result = local.cli(*UP, *options.replace("URL", f"s3://{minio.make_bucket()}").split(), check=False)
    assert result.returncode != 0
    assert message in result.stderr
    assert not (local.directory / "cluster.json").exists()
