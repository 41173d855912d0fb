"""Concurrent requests through several nodes."""

import os
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError

from gateways import MIB, concurrently, etag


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


def test_conditional_writers_have_one_winner(bucket):
    keys = [f"{number}/k" for number in range(5)]
    for key in keys:
        race(bucket, key, "replace", IfMatch=race(bucket, key, "create", IfNoneMatch="*"))
    assert bucket.listing() == keys


def test_get_during_overwrites_is_never_torn(bucket):
    versions = [os.urandom(2 * MIB + number) for number in range(12)]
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
        for _ in range(12):
            bucket.via(node).put(key, b"x")
            assert bucket.via(node + 1).get(key) == b"x"
            bucket.via(node).delete_object(Key=key)

    concurrently(churn, range(3))
    assert bucket.listing() == []


def test_concurrent_deletes_of_the_last_keys_leave_no_prefix(bucket):
    for _ in range(5):
        concurrently(lambda node: bucket.via(node).put(f"a/b/{node}"), range(3))
        concurrently(lambda node: bucket.via(node).delete_object(Key=f"a/b/{node}"), range(3))
        assert bucket.listing() == []
