"""Tokens, signatures and presigned URLs."""

import datetime

import pytest

from clusters import wait_for
from gateways import Upload, assert_error, fails, send


@pytest.mark.quick_cases(1)
def test_scopes(gateway, bucket, kind, name):
    other = gateway.create(kind, name + "-2")
    other.put("k")
    reader = bucket.using(gateway.create_key(name + "-r", f"--{kind}", name))
    key = gateway.create_key(name + "-w", f"--{kind}", name, "--write")
    writer = bucket.using(key)
    writer.put("k", b"x")
    assert reader.get("k") == b"x"
    assert [entry["Name"] for entry in reader.client.list_buckets()["Buckets"]] == [name]
    for request in [
        lambda: reader.put("k"),
        lambda: reader.delete_object(Key="k"),
        lambda: Upload(reader, "k"),
        other.using(key).listing,
        lambda: writer.copy_object(Key="k", CopySource=f"{other.name}/k"),
        lambda: writer.create_bucket(Bucket=name + "-3"),
        writer.delete_bucket,
    ]:
        with fails("AccessDenied"):
            request()


def is_key_invalid(bucket):
    return "InvalidAccessKeyId" in send("GET", bucket.client.generate_presigned_url("list_buckets")).text


@pytest.mark.long(kind="volume")
def test_revoked_and_expired_keys(cluster, gateway, bucket, name):
    expired = bucket.using(gateway.create_key(name + "-2", "--expires", "1s"))
    revoked = bucket.via(1).using(gateway.create_key(name))
    assert not is_key_invalid(revoked)
    cluster.cli("token", "revoke", name)
    wait_for(lambda: is_key_invalid(revoked) and is_key_invalid(expired))


@pytest.mark.long(kind="volume")
def test_s3_secrets_and_bearer_tokens_are_distinct(cluster, gateway, bucket):
    url = f"http://{cluster.nodes[0]['endpoints']['http']}/v1/cluster"
    for token, status in [(cluster.token, 200), (gateway.key[0], 401), (gateway.key[1], 401)]:
        assert send("GET", url, {"Authorization": f"Bearer {token}"}).status_code == status
    assert send("GET", gateway.endpoints[0], {"Authorization": f"Bearer {cluster.token}"}).is_client_error
    assert is_key_invalid(bucket.using((cluster.token, cluster.token)))


@pytest.mark.long(kind="volume")
def test_bad_signatures(gateway, bucket, monkeypatch):
    assert_error(send("GET", gateway.endpoints[0]), 403, "AccessDenied")
    with fails("SignatureDoesNotMatch"):
        bucket.using((gateway.key[0], "wrong")).put("k", b"x")
    for hours in [-1, 1]:
        skewed = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=hours)
        monkeypatch.setattr("botocore.auth.get_current_datetime", lambda time=skewed: time)
        assert_error(bucket.raw("GET", "k", {}), 403, "RequestTimeTooSkewed")


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("version", [None, "s3v4"])
@pytest.mark.long(kind="volume")
def test_presigned_urls(gateway, bucket, version):
    client = bucket.using(gateway.key, signature_version=version).client

    def url(method, seconds=3600, **options):
        return client.generate_presigned_url(method, {"Bucket": bucket.name, "Key": "d/a +é", **options}, seconds)

    expiring = url("get_object", 1)
    send("PUT", url("put_object"), body=b"x").raise_for_status()
    reply = send("GET", url("get_object", ResponseContentDisposition='inline; filename="a b"'))
    assert (reply.content, reply.headers["Content-Disposition"]) == (b"x", 'inline; filename="a b"')
    send("PUT", url("upload_part", **Upload(bucket, "k").id, PartNumber=1), body=b"x").raise_for_status()
    assert_error(send("DELETE", url("get_object")), 403, "SignatureDoesNotMatch")
    assert_error(send("GET", url("get_object").replace("/d/", "/e/")), 403, "SignatureDoesNotMatch")
    wait_for(lambda: "AccessDenied" in send("GET", expiring).text)
