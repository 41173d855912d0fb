"""Concurrent requests through several nodes."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from gateways import MIB, Upload, assert_error, concurrently, etag
from tiers import count


def race(bucket, key, label, **condition):
    def write(node):
        data = f"{label} {node}".encode()
        try:
            bucket.via(node).put(key, data, **condition)
        except ClientError as error:
            assert error.response["Error"]["Code"] in ["PreconditionFailed", "ConditionalRequestConflict"]
            return None
        return data

    winners = list(filter(None, concurrently(write, range(9))))
    assert winners == [bucket.get(key)]
    return etag(winners[0])


@pytest.mark.quick_cases(1)
def test_conditional_writers_have_one_winner(bucket):
    keys = [f"{number}/k" for number in range(count(quick=2, long=5))]
    for key in keys:
        race(bucket, key, "replace", IfMatch=race(bucket, key, "create", IfNoneMatch="*"))
    assert bucket.listing() == keys


def test_get_during_overwrites_is_never_torn(bucket):
    versions = [os.urandom(2 * MIB + number) for number in range(count(quick=4, long=12))]
    bucket.put("k", versions[0])
    with ThreadPoolExecutor(3) as pool:
        writes = [pool.submit(bucket.via(node).put, "k", data) for node, data in enumerate(versions)]

        def read(node):
            while not all(write.done() for write in writes):
                reply = bucket.via(node).get_object(Key="k")
                data = reply["Body"].read()
                assert etag(data) == reply["ETag"] and data in versions

        concurrently(read, range(2))
    assert etag(bucket.get("k")) in [write.result()["ETag"] for write in writes]
    assert bucket.listing() == ["k"]


def test_puts_race_with_deletes_that_prune_parents(bucket):
    def churn(node):
        key = f"a/b/c/{node}"
        for _ in range(count(quick=3, long=12)):
            bucket.via(node).put(key, b"x")
            assert bucket.via(node + 1).get(key) == b"x"
            bucket.via(node).delete_object(Key=key)

    concurrently(churn, range(3))
    assert bucket.listing() == []


def test_concurrent_deletes_of_the_last_keys_leave_no_prefix(bucket):
    for _ in range(count(quick=2, long=5)):
        concurrently(lambda node: bucket.via(node).put(f"a/b/{node}"), range(3))
        concurrently(lambda node: bucket.via(node).delete_object(Key=f"a/b/{node}"), range(3))
        assert bucket.listing() == []


def slow_put(bucket, path, meanwhile):
    """Calls `meanwhile` after more of the body than socket buffers can hold."""

    def body():
        yield bytes(40 * MIB)
        meanwhile()
        yield b"x"

    return bucket.raw("PUT", path, {"content-length": str(40 * MIB + 1)}, body())


@pytest.mark.long(kind="nfs")
def test_slow_put_keeps_keys_in_a_recreated_directory(bucket):
    bucket.put("d/old")
    response = slow_put(bucket, "d/sub/x", lambda: (bucket.delete_object(Key="d/old"), bucket.put("d/sub/y")))
    assert response.status_code == 200
    assert bucket.listing() == ["d/sub/x", "d/sub/y"]


@pytest.mark.long(kind="nfs")
def test_slow_put_does_not_replace_a_new_prefix(bucket):
    assert_error(slow_put(bucket, "a", lambda: bucket.put("a/1")), 400, "InvalidArgument")
    assert bucket.listing() == ["a/1"]


def test_slow_part_does_not_revive_an_aborted_upload(bucket):
    upload = Upload(bucket, "k")
    response = slow_put(bucket, f"k?partNumber=1&uploadId={upload.id['UploadId']}", lambda: bucket.abort_multipart_upload(**upload.id))
    assert_error(response, 404, "NoSuchUpload")
    assert "Uploads" not in bucket.list_multipart_uploads()
