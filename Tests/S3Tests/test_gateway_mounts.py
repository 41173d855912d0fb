"""An object is the file that a mount sees."""

import os

from gateways import Upload


def test_mount_sees_objects_but_no_uploads(cluster, bucket, kind, tmp_path):
    tag = bucket.put("d/k", b"old")["ETag"]
    Upload(bucket, "pending/k").part(1, b"x")
    listing = cluster.cli(kind, "ls", bucket.name, "/").stdout
    assert ".atoll" not in listing and "pending" not in listing
    cluster.cli("mount", f"{kind}/{bucket.name}", tmp_path)
    try:
        assert os.listdir(tmp_path) == ["d"]
        assert (tmp_path / "d/k").read_bytes() == b"old"
        with (tmp_path / "d/k").open("r+b") as file:
            file.write(b"new")
        (tmp_path / "made").write_bytes(b"made")
    finally:
        cluster.cli("unmount", tmp_path)
    assert [bucket.get(key) for key in bucket.listing()] == [b"new", b"made"]
    assert tag != bucket.head_object(Key="d/k")["ETag"] == bucket.via(1).head_object(Key="d/k")["ETag"]


def test_etag_changes_when_a_write_preserves_size_and_mtime(cluster, bucket, kind, tmp_path):
    tag = bucket.put("k", b"old")["ETag"]
    cluster.cli("mount", f"{kind}/{bucket.name}", tmp_path)
    try:
        before = (tmp_path / "k").stat()
        (tmp_path / "k").write_bytes(b"new")
        os.utime(tmp_path / "k", ns=(before.st_atime_ns, before.st_mtime_ns))
    finally:
        cluster.cli("unmount", tmp_path)
    assert bucket.get("k") == b"new"
    assert bucket.head_object(Key="k")["ETag"] != tag
