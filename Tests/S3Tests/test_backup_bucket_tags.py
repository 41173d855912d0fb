"""Tagged versions in a bucket's backups. Tests/OperatorTests/test_backup_tags.py covers what does not depend on the store."""

import hashlib
import json

import pytest


@pytest.mark.long
def test_tagged_versions_are_kept_verified_and_restored(files, minio):
    bucket, deployment = minio.make_bucket(), files.deployment
    url, models = f"s3://{bucket}", {name: name * 2_000 for name in ("retired", "stable", "canary")}

    def backup(*options, check=True):
        return deployment.cli("backup", url, *options, variables=minio.variables, check=check)

    def key(name):
        digest = hashlib.sha256(models[name].encode()).hexdigest()
        return f"objects/{digest[:2]}/{digest}"

    backup()
    for name, content in models.items():
        deployment.cli("volume", "put", files.name, "-", "/model", "--force", input=content)
        files.cli("tag", name)
    backup()
    assert json.load(minio.client.get_object(Bucket=bucket, Key="atoll-backup.json")["Body"])["version"] == 2
    files.cli("tag", "retired", "--delete")
    backup()
    backup("--keep", 1, "--yes")
    assert [name for name in models if key(name) in minio.objects(bucket)] == ["stable", "canary"]

    files.restore_and_verify(url, variables=minio.variables)
    for name in ("stable", "canary"):
        assert files.cli("get", "/model", "-", "--at", name).stdout == models[name]
    minio.client.delete_object(Bucket=bucket, Key=key("stable"))
    assert "backup 3 is damaged" in backup("--verify", check=False).stderr
