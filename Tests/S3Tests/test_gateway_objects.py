"""Reads, writes, copies and deletes of objects."""

import email.header
import os

import pytest

from gateways import MIB, PART, assert_error, etag, fails


@pytest.mark.quick_cases(1)
def test_sizes_around_the_buffer_limits(bucket):
    for size in [0, 1, MIB, MIB + 1, 16 * MIB + 1]:
        data = os.urandom(size)
        assert bucket.put("a/b", data)["ETag"] == etag(data) == etag(bucket.via(1).get("a/b"))


@pytest.mark.long(kind="volume")
def test_ranges(bucket):
    size = MIB + 10
    bucket.put("k", PART[:size])
    for text, start, end in [
        ("0-0", 0, 1),
        ("5-", 5, size),
        ("-3", size - 3, size),
        ("-9999999", 0, size),
        (f"{MIB - 1}-9999999", MIB - 1, size),
    ]:
        reply = bucket.raw("GET", "k", {"Range": f"bytes={text}"})
        assert (reply.status_code, reply.headers["Content-Range"]) == (206, f"bytes {start}-{end - 1}/{size}")
        assert reply.content == PART[start:end]
    with fails("InvalidRange"):
        bucket.get("k", Range=f"bytes={size}-")


@pytest.mark.long(kind="volume")
def test_conditional_reads(bucket):
    tag = bucket.put("k", b"x")["ETag"]
    now, past = bucket.raw("HEAD", "k", {}).headers["Last-Modified"], "Sat, 01 Jan 2000 00:00:00 GMT"
    for status, headers in [
        (412, {"If-Match": etag(b"")}),
        (200, {"If-None-Match": etag(b"")}),
        (304, {"If-Modified-Since": now}),
        (200, {"If-Modified-Since": past}),
        (412, {"If-Unmodified-Since": past}),
        (200, {"If-Unmodified-Since": now}),
        (200, {"If-Match": tag, "If-Unmodified-Since": past}),
        (304, {"If-None-Match": tag, "If-Modified-Since": past}),
    ]:
        assert [bucket.raw(method, "k", headers).status_code for method in ["GET", "HEAD"]] == [status] * 2, headers


@pytest.mark.long(kind="volume")
def test_not_modified_repeats_cache_control(bucket):
    """RFC 9110, section 15.4.5."""
    tag = bucket.put("k", CacheControl="max-age=5")["ETag"]
    assert bucket.raw("GET", "k", {"If-None-Match": tag}).headers.get("Cache-Control") == "max-age=5"


def test_conditional_writes(bucket):
    with fails("NoSuchKey"):
        bucket.put("k", IfMatch=etag(b""))
    bucket.put("k", b"1", IfNoneMatch="*")
    bucket.put("k", b"2", IfMatch=etag(b"1"))
    for condition in [{"IfNoneMatch": "*"}, {"IfMatch": etag(b"1")}]:
        with fails("PreconditionFailed"):
            bucket.put("k", **condition)
    with fails("PreconditionFailed"):
        bucket.delete_object(Key="k", IfMatch=etag(b"1"))
    bucket.delete_object(Key="k", IfMatch=etag(b"2"))
    assert bucket.listing() == []


def test_metadata(bucket):
    fields = {"Metadata": {"a": "x:  y", "b": ""}, "ContentType": "text/x", "ContentEncoding": "gzip", "ContentDisposition": "inline"}
    bucket.put("k", **fields)
    assert fields.items() <= bucket.via(1).head_object(Key="k").items()
    assert bucket.get_object(Key="k", ResponseContentType="a/b")["ContentType"] == "a/b"
    bucket.put("k")
    assert bucket.head_object(Key="k")["Metadata"] == {}
    with fails("MetadataTooLarge"):
        bucket.put("k", Metadata={"a": "x" * 2048})


@pytest.mark.long(kind="volume")
def test_non_ascii_metadata(bucket):
    """Accepts UTF-8 as well as the RFC 2047 encoding that AWS returns."""
    bucket.raw("PUT", "k", {"x-amz-meta-a": "é日本"}).raise_for_status()
    value = bucket.raw("HEAD", "k", {}).headers["x-amz-meta-a"]
    assert str(email.header.make_header(email.header.decode_header(value))) == "é日本"


def test_copy_within_and_across_buckets(gateway, bucket):
    key, data = "a +%?é", PART[: MIB + 1]
    source = {"Bucket": bucket.name, "Key": key}
    bucket.put(key, data, Metadata={"a": "1"})
    for target in [bucket, *(gateway.create(kind, f"{bucket.name}-{kind}") for kind in ["volume", "nfs"])]:
        assert target.copy_object(Key="d/k", CopySource=source)["CopyObjectResult"]["ETag"] == etag(data)
        assert target.head_object(Key="d/k")["Metadata"] == {"a": "1"}
        target.copy_object(Key="d/k", CopySource=f"{target.name}/d/k", MetadataDirective="REPLACE", Metadata={"b": "2"})
        assert target.head_object(Key="d/k")["Metadata"] == {"b": "2"}
        assert target.get("d/k") == data
        with fails("PreconditionFailed"):
            target.copy_object(Key="x", CopySource=source, CopySourceIfNoneMatch=etag(data))
        with fails("NoSuchKey"):
            target.copy_object(Key="x", CopySource=f"{bucket.name}/missing")
    with fails("InvalidRequest"):
        bucket.copy_object(Key=key, CopySource=source)


@pytest.mark.long(kind="nfs")
def test_odd_keys_and_batch_delete(bucket):
    keys = [
        " ",
        "a+b c",
        "%2F",
        "?#&=",
        "<'\">",
        "a\\b",
        "...",
        "\u00e9",
        "e\u0301",
        "d/\u0301",
        "😀",
        "a\r\n\tb",
        "x" * 255,
        "/".join(["y" * 204] * 5),
    ]
    for key in keys:
        bucket.put(key, key.encode())
    assert [bucket.get(key).decode() for key in keys] == keys
    assert bucket.listing() == sorted(keys)
    reply = bucket.delete_objects(Delete={"Objects": [{"Key": key} for key in [*keys, "missing"]]})
    assert {entry["Key"] for entry in reply["Deleted"]} == {*keys, "missing"}
    assert bucket.listing() == []
    assert "Deleted" not in bucket.delete_objects(Delete={"Objects": [{"Key": "k"}], "Quiet": True})
    with fails("MalformedXML"):
        bucket.delete_objects(Delete={"Objects": [{"Key": "k"}] * 1001})


def test_directory_markers_are_independent_of_their_keys(bucket):
    for key in ["a/", "a/b/c", "d/e", "d/"]:
        bucket.put(key)
    assert bucket.listing() == ["a/", "a/b/c", "d/", "d/e"]
    for key in ["a", "a/b/", "d/e/"]:
        with fails("NoSuchKey"):
            bucket.get(key)
    for key in ["a/b/c", "d/", "a"]:
        bucket.delete_object(Key=key)
    assert bucket.listing() == ["a/", "d/e"]


def test_keys_that_cannot_be_paths(bucket):
    bucket.put("d/f")
    for key in ["a//b", "/a", "a/./b", "a/../b", "a\0", "d", "d/f/", "d/f/g", "d/f/g/h", ".atoll-s3/x"]:
        with fails("InvalidArgument"):
            bucket.put(key)
    for key in ["x" * 256, "x/" * 512 + "x"]:
        with fails("KeyTooLongError"):
            bucket.put(key)
    assert bucket.listing() == ["d/f"]


@pytest.mark.long(kind="volume")
def test_other_features_are_not_implemented(bucket):
    for path in ["?policy", "?lifecycle", "?versioning", "?cors", "?tagging"]:
        assert_error(bucket.raw("PUT", path, {}), 501, "NotImplemented")
    for option in [{"ACL": "public-read"}, {"ServerSideEncryption": "AES256"}, {"StorageClass": "GLACIER"}]:
        with fails("NotImplemented"):
            bucket.put("k", **option)
    assert bucket.listing() == []
