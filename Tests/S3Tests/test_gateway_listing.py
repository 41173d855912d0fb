"""Both versions of ListObjects, against a sorted model."""

import random

import pytest

from gateways import concurrently
from tiers import count


def model(keys, prefix, delimiter, marker):
    found = set()
    for key in keys:
        if key.startswith(prefix):
            end = key.find(delimiter, len(prefix)) if delimiter else -1
            found.add((key, "Key") if end < 0 else (key[: end + len(delimiter)], "Prefix"))
    return sorted(entry for entry in found if entry[0] > marker)


@pytest.mark.quick_cases(1)
def test_random_listings(bucket):
    generator = random.Random(1)
    choice = generator.choice
    # "-" and "." sort before the slash, and "0" after it.
    directories, files = ["a/", "a-/", "b/", "é/"], ["a.", "a0", "a-b", "b +", "😀", "\uff5e", ""]
    keys = sorted({"".join(generator.choices(directories, k=choice(range(4)))) + choice(files) for _ in range(60)} - {""})
    concurrently(bucket.put, keys)
    for node in range(count(quick=12, long=60)):
        prefix, marker = choice(keys)[: choice(range(4))], choice(["", choice(keys)[: choice(range(9))]])
        delimiter, size = choice(["", "/", "/", "-", "a", "/a", "a/"]), choice([1, 3, 7, 1000])
        for method, start in [("list_objects", "Marker"), ("list_objects_v2", "StartAfter")]:
            options = {"Prefix": prefix, "Delimiter": delimiter, "MaxKeys": size, start: marker}
            found = []
            for page in bucket.via(node).pages(method, **options):
                objects = [(entry["Key"], "Key") for entry in page.get("Contents", [])]
                entries = objects + [(entry["Prefix"], "Prefix") for entry in page.get("CommonPrefixes", [])]
                assert objects == sorted(objects)
                assert page.get("KeyCount", len(entries)) == len(entries) <= size
                found += sorted(entries)
            assert found == model(keys, prefix, delimiter, marker), options


def test_a_large_directory_is_listed_exactly_after_each_change(bucket, kind, tmp_path):
    """Its sorted names are cached and patched. The changes come from other nodes, and one of them splits a page of names."""
    keys = {f"key{number:04}" for number in range(1_100)}
    added = {f"key0500-{number:03}" for number in range(700)}

    def upload(names):
        directory = tmp_path / str(len(names))
        directory.mkdir()
        for name in names:
            (directory / name).touch()
        bucket.gateway.cluster.cli(kind, "put", bucket.name, directory, "/", "--force")

    def check(prefix):
        page = bucket.list_objects_v2(Prefix=prefix, Delimiter="/", MaxKeys=20)
        found = [(entry["Key"], "Key") for entry in page.get("Contents", [])]
        found += [(entry["Prefix"], "Prefix") for entry in page.get("CommonPrefixes", [])]
        assert sorted(found) == model(keys, prefix, "/", "")[:20], prefix

    upload(keys)
    check("")
    upload(added)
    keys |= added
    for node, (removed, created) in enumerate([("key0000", "a"), ("key0500-699", "z"), ("key0001", "key0001/below"), ("z", "key0511.")]):
        bucket.via(node).delete_object(Key=removed)
        bucket.via(node).put(created)
        keys ^= {removed, created}
        for prefix in ["", "key0500-5", "key0500-69", "key051", "key109", "z"]:
            check(prefix)


@pytest.mark.long(kind="volume")
def test_delimiter_that_spans_a_slash(bucket):
    for key in ["a/b1", "a/b2", "a/c"]:
        bucket.put(key)
    page = bucket.list_objects_v2(Delimiter="/b")
    assert (page["CommonPrefixes"], page["KeyCount"]) == ([{"Prefix": "a/b"}], 2)


def test_large_directory_changes_between_pages(cluster, bucket, kind, tmp_path):
    keys = [f"d/{number:04}" for number in range(1010)]
    (tmp_path / "d").mkdir()
    for key in keys:
        (tmp_path / key).touch()
    cluster.cli(kind, "put", bucket.name, tmp_path / "d", "/d")
    first = bucket.list_objects_v2(MaxKeys=2000)
    assert [entry["Key"] for entry in first["Contents"]] == keys[:1000]
    for removed, added in [("d/0999", "d/0000x"), ("d/1000", "d/2000")]:
        bucket.via(1).delete_object(Key=removed)
        bucket.via(1).put(added)
    second = bucket.list_objects_v2(ContinuationToken=first["NextContinuationToken"])
    assert [entry["Key"] for entry in second["Contents"]] == [*keys[1001:], "d/2000"]
