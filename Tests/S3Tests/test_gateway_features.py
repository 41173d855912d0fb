"""What common clients use beyond plain reads and writes: part numbers, tags, versions and settings."""

import hashlib
import json
import os
from urllib.parse import urlsplit

import awscrt.auth
import awscrt.http
import awscrt.s3
import pytest

from gateways import PART, Upload, assert_error, checksum, fails, send

pytestmark = [pytest.mark.one_node, pytest.mark.long(kind="nfs")]


def test_part_numbers(bucket):
    pieces = [PART, PART, PART + b"x", b"end"]
    upload = Upload(bucket, "k")
    tag = upload.complete(*(upload.part(2 * number, piece) for number, piece in enumerate(pieces, 1)))["ETag"]
    start, size = 0, sum(map(len, pieces))
    for number, piece in enumerate(pieces, 1):
        reply = bucket.get_object(Key="k", PartNumber=number, IfMatch=tag)
        assert (reply["PartsCount"], reply["ContentRange"]) == (4, f"bytes {start}-{start + len(piece) - 1}/{size}")
        assert reply["Body"].read() == piece
        start += len(piece)
    assert bucket.head_object(Key="k", PartNumber=4)["ContentLength"] == 3
    bucket.put("whole", b"hello")
    assert bucket.get("whole", PartNumber=1) == b"hello"
    for path in ["k?partNumber=5", "whole?partNumber=2"]:
        assert_error(bucket.raw("GET", path, {}), 416, "InvalidPartNumber")
    assert_error(bucket.raw("GET", "k?partNumber=0", {}), 400, "InvalidArgument")
    assert_error(bucket.raw("GET", "k?partNumber=1", {"Range": "bytes=0-1"}), 400, "InvalidRequest")


def test_multipart_object_without_stored_part_sizes_is_one_part(cluster, bucket, kind, tmp_path):
    """Older versions write such records."""
    tag = hashlib.md5().hexdigest() + "-2"
    cluster.cli("mount", f"{kind}/{bucket.name}", tmp_path)
    try:
        (tmp_path / "k").write_bytes(b"hello")
        os.utime(tmp_path / "k", ns=(5, 5))
        os.setxattr(tmp_path / "k", "user.atoll.s3", json.dumps({"etag": tag, "size": 5, "mtime_ns": 5}).encode())
    finally:
        cluster.cli("unmount", tmp_path)
    reply = bucket.get_object(Key="k", PartNumber=1, IfMatch=tag)
    assert reply["Body"].read() == b"hello" and "PartsCount" not in reply


def test_common_runtime_downloads(bucket, tmp_path):
    keys = awscrt.auth.AwsCredentialsProvider.new_static(*bucket.gateway.key)
    client = awscrt.s3.S3Client(region="us-east-1", credential_provider=keys, tls_mode=awscrt.s3.S3RequestTlsMode.DISABLED)
    for key, data in {"empty": b"", "large": PART * 2}.items():
        bucket.put(key, data)
        headers = awscrt.http.HttpHeaders([("host", urlsplit(bucket.client.meta.endpoint_url).netloc)])
        request = awscrt.http.HttpRequest("GET", f"/{bucket.name}/{key}", headers)
        download = client.make_request(type=awscrt.s3.S3RequestType.GET_OBJECT, request=request, recv_filepath=str(tmp_path / key))
        download.finished_future.result(60)
        assert (tmp_path / key).read_bytes() == data


def test_tags(gateway, bucket):
    def tags(key, of=bucket):
        return {tag["Key"]: tag["Value"] for tag in of.via(1).get_object_tagging(Key=key)["TagSet"]}

    def replace(key, pairs):
        bucket.put_object_tagging(Key=key, Tagging={"TagSet": [{"Key": name, "Value": value} for name, value in pairs]})

    bucket.put("k", b"x", Tagging="a%3D=%C3%A9+1&b", Metadata={"m": "1"})
    upload = Upload(bucket, "parts", Tagging="c=d")
    upload.complete(upload.part(1, b"x"))
    assert (tags("k"), tags("parts")) == ({"a=": "é 1", "b": ""}, {"c": "d"})
    for target in [bucket, gateway.create("volume", f"{bucket.name}-other")]:
        target.copy_object(Key="same", CopySource=f"{bucket.name}/k", MetadataDirective="REPLACE")
        target.copy_object(Key="new", CopySource=f"{bucket.name}/k", TaggingDirective="REPLACE", Tagging="e=f")
        assert (tags("same", target), tags("new", target)) == (tags("k"), {"e": "f"})
    most = {str(number) + "日" * 127: "<本" * 128 for number in range(10)}
    before = bucket.head_object(Key="k")
    replace("k", most.items())
    for code, pairs in [
        ("InvalidTag", [("a", "1"), ("a", "2")]),
        ("InvalidTag", [("a", "x" * 257)]),
        ("BadRequest", [*most.items(), "ab"]),
    ]:
        with fails(code):
            replace("k", pairs)
    with fails("NoSuchKey"):
        replace("missing", [])
    after = bucket.head_object(Key="k")
    assert tags("k") == most and all(after[field] == before[field] for field in ["ETag", "LastModified", "Metadata"])
    bucket.delete_object_tagging(Key="k")
    bucket.put("parts")
    assert tags("k") == tags("parts") == {}


def test_emptying_a_bucket_by_its_versions(bucket):
    keys, deleted = ["a +", "d/", "d/b", "e/f"], []
    for key in keys:
        bucket.put(key)
    for page in bucket.pages("list_object_versions", MaxKeys=1):
        objects = [{"Key": each["Key"], "VersionId": each["VersionId"]} for each in page["Versions"] if each["IsLatest"]]
        deleted += bucket.delete_objects(Delete={"Objects": objects})["Deleted"]
    assert deleted == [{"Key": key, "VersionId": "null"} for key in keys]
    assert bucket.listing() == []
    bucket.delete_bucket()


def test_settings_that_are_not_set(bucket):
    for method, code in {
        "bucket_cors": "NoSuchCORSConfiguration",
        "bucket_encryption": "ServerSideEncryptionConfigurationNotFoundError",
        "bucket_lifecycle_configuration": "NoSuchLifecycleConfiguration",
        "bucket_ownership_controls": "OwnershipControlsNotFoundError",
        "bucket_policy": "NoSuchBucketPolicy",
        "bucket_replication": "ReplicationConfigurationNotFoundError",
        "bucket_tagging": "NoSuchTagSet",
        "bucket_website": "NoSuchWebsiteConfiguration",
        "object_lock_configuration": "ObjectLockConfigurationNotFoundError",
        "public_access_block": "NoSuchPublicAccessBlockConfiguration",
    }.items():
        with fails(code):
            getattr(bucket, f"get_{method}")()
    for method in ["accelerate_configuration", "logging", "notification_configuration", "versioning"]:
        assert list(getattr(bucket, f"get_bucket_{method}")()) == ["ResponseMetadata"]
    assert_error(bucket.raw("GET", "?id=a&metrics=", {}), 404, "NoSuchConfiguration")
    assert bucket.list_bucket_inventory_configurations()["IsTruncated"] is False
    assert bucket.get_bucket_request_payment()["Payer"] == "BucketOwner"
    assert bucket.head_bucket()["BucketRegion"] == "us-east-1"
    bucket.put("k")
    for acl in [bucket.get_bucket_acl(), bucket.get_object_acl(Key="k")]:
        assert acl["Grants"] == [{"Grantee": {**acl["Owner"], "Type": "CanonicalUser"}, "Permission": "FULL_CONTROL"}]


def test_only_the_acl_that_is_already_set_can_be_set(bucket):
    tag = bucket.put("k", b"x")["ETag"]
    present = {name: bucket.get_object_acl(Key="k")[name] for name in ("Owner", "Grants")}
    everyone = {"Grantee": {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"}, "Permission": "READ"}
    for put in (bucket.put_bucket_acl, lambda **acl: bucket.put_object_acl(Key="k", **acl)):
        for acl in [{"ACL": "private"}, {"AccessControlPolicy": present}, {"GrantFullControl": 'id="atoll"'}]:
            put(**acl)
        others = [{"AccessControlPolicy": present | {"Grants": grants}} for grants in ([], [*present["Grants"], everyone])]
        for acl in [{"ACL": "public-read"}, {"GrantRead": "id=other"}, *others]:
            with fails("NotImplemented"):
                put(**acl)
        with fails("MalformedXML"):
            put()
    with fails("NoSuchKey"):
        bucket.put_object_acl(Key="missing", ACL="private")
    assert bucket.get("k", IfMatch=tag) == b"x"


def test_parameters_are_obeyed_or_refused(bucket):
    bucket.put("k", b"old", ExpectedBucketOwner="atoll")
    source = {"x-amz-copy-source": f"{bucket.name}/k", "x-amz-metadata-directive": "REPLACE"}
    for method, headers, status in [
        ("PUT", {"x-amz-expected-bucket-owner": "123456789012"}, 403),
        ("PUT", {**source, "x-amz-source-expected-bucket-owner": "123456789012"}, 403),
        ("PUT", {**source, "x-amz-copy-source-range": "bytes=0-1"}, 400),
        ("PUT", {"Content-Range": "bytes 0-0/3"}, 501),
        ("PUT", {"If-Unmodified-Since": "Sat, 01 Jan 2000 00:00:00 GMT"}, 412),
        ("DELETE", {"If-None-Match": "*"}, 412),
    ]:
        assert bucket.raw(method, "k", headers).status_code == status, headers
    assert bucket.get("k") == b"old"
    client = bucket.using(bucket.gateway.key, signature_version="s3").client
    url = client.generate_presigned_url("put_object", {"Bucket": bucket.name, "Key": "k", "ChecksumSHA1": checksum("SHA1", b"new")})
    assert_error(send("PUT", url, body=b"other"), 400, "BadDigest")
    assert send("PUT", url, body=b"new").status_code == 200
    bucket.client.create_bucket(Bucket=f"{bucket.name}-2", CreateBucketConfiguration={"LocationConstraint": "eu-west-1"})
    pages = bucket.client.get_paginator("list_buckets").paginate(Prefix=bucket.name, MaxBuckets=1)
    assert [[each["Name"] for each in page["Buckets"]] for page in pages] == [[bucket.name], [f"{bucket.name}-2"]]
