"""`atoll backup` and `atoll restore` with a bucket."""

import os
import signal
import subprocess

import pytest

from bucket_nodes import MIB
from clusters import wait_for
from servers import Proxy, free_port
from tiers import count


@pytest.fixture
def files(files):
    files.put("/first", 3 * MIB)
    return files


@pytest.mark.parametrize("store", ["minio", "garage"])
@pytest.mark.long(store="garage")
def test_incremental_backup_and_restore(files, request, store):
    server = request.getfixturevalue(store)
    url = f"s3://{server.make_bucket()}/nightly runs/é+&"

    def backup(*options):
        return files.deployment.json("backup", url, *options, variables=server.variables)

    assert backup()["added_bytes"] >= 3 * MIB
    files.put("/second", MIB)
    assert MIB <= backup()["added_bytes"] < 2 * MIB
    assert sorted(each["id"] for each in backup("--list")["backups"]) == sorted(backup("--verify")["verified"]) == [1, 2]
    files.restore_and_verify(url, variables=server.variables)


@pytest.mark.long
def test_requests_of_an_unchanged_backup_do_not_grow_with_the_data(files, minio, proxy, tmp_path):
    bucket = minio.make_bucket()
    url = f"s3://{bucket}"

    def unchanged_backup():
        files.deployment.cli("backup", url, variables=minio.variables)
        proxy.requests.clear()
        assert files.deployment.json("backup", url, variables=proxy.variables)["added_bytes"] == 0
        return len(proxy.requests)

    few = unchanged_backup()
    # Too large to be inline. One upload packs such files into shared chunks.
    sizes = [5 << 10, 64 << 10, *(5_000 + 293 * (number * 7 % 200) for number in range(count(quick=40, long=2_500)))]
    for number, size in enumerate(sizes):
        (tmp_path / str(number)).write_bytes(os.urandom(size))
    files.cli("put", tmp_path, "/small")
    files.put("/large", count(quick=1, long=32) * MIB)
    many, objects = unchanged_backup(), len(minio.objects(bucket, "objects/"))
    assert objects > len(sizes)
    assert many <= few + objects // 1_000
    files.deployment.cli("backup", url, "--verify", "--from", 4, variables=minio.variables)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("damage", ["missing", "truncated"])
def test_damage_is_found_and_the_next_backup_repairs_it(files, minio, damage):
    bucket = minio.make_bucket()
    url = f"s3://{bucket}"
    files.deployment.cli("backup", url, variables=minio.variables)
    sizes = minio.objects(bucket)
    key = max(sizes, key=sizes.get)
    minio.client.delete_object(Bucket=bucket, Key=key)
    if damage == "truncated":
        minio.client.put_object(Bucket=bucket, Key=key, Body=b"")
    for command in (["backup", url, "--verify"], ["restore", url, files.name, "--as", "copy"]):
        result = files.deployment.cli(*command, variables=minio.variables, check=False)
        assert result.returncode == 1
        assert "backup 1 is damaged" in result.stderr
    files.deployment.cli("backup", url, variables=minio.variables)
    files.restore_and_verify(url, variables=minio.variables)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("interrupt", [signal.SIGTERM, signal.SIGKILL])
def test_backup_excludes_another_and_resumes(files, minio, interrupt):
    deployment, url = files.deployment, f"s3://{minio.make_bucket()}"
    with Proxy(minio) as proxy:
        proxy.hold = lambda method, path: method == "PUT" and "/objects/" in path
        variables = os.environ | proxy.variables | {"ATOLL_ENDPOINT": deployment.nodes[0].address, "ATOLL_TOKEN": deployment.token}
        with subprocess.Popen([os.environ["ATOLL_BINARY"], "backup", url], env=variables) as first:
            try:
                wait_for(proxy.holding.is_set)
                assert "another backup is writing" in deployment.cli("backup", url, variables=minio.variables, check=False).stderr
            finally:
                first.send_signal(interrupt)
    resumed = deployment.json("backup", url, variables=minio.variables)
    assert resumed["id"] == 1
    assert resumed["added_bytes"] < 3 * MIB
    files.restore_and_verify(url, variables=minio.variables)


def test_wrong_input_writes_nothing(files, minio):
    bucket = minio.make_bucket()
    url = f"s3://{bucket}"
    minio.client.put_object(Bucket=bucket, Key="other", Body=b"")
    for command, target, variables, message in [
        ("backup", "s3://", {}, "invalid bucket URL"),
        ("backup", "s3://missing", {}, "NoSuchBucket"),
        ("backup", url, {}, "neither empty nor an Atoll backup"),
        ("restore", url, {}, "not an Atoll backup"),
        ("backup", url, {"AWS_SECRET_ACCESS_KEY": "wrong"}, "SignatureDoesNotMatch"),
        ("backup", url, {"AWS_ENDPOINT_URL": minio.address}, "invalid endpoint"),
        ("backup", url, {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{free_port()}"}, "Connection refused"),
    ]:
        result = files.deployment.cli(command, target, variables=minio.variables | variables, check=False)
        assert result.returncode != 0
        assert message in result.stderr
    assert minio.objects(bucket) == {"other": 0}
