"""An object is the file that a mount sees."""

import os
import subprocess
from pathlib import Path

import httpx
import pytest
from botocore.exceptions import BotoCoreError

from clusters import PLAIN_HTTP
from gateways import MIB, Upload, fails


class Mount:
    def __init__(self, cluster, kind, name, path):
        self.cluster, self.source, self.path = cluster, f"{kind}/{name}", path
        self.options = []

    def __enter__(self):
        self.cluster.cli("mount", self.source, self.path, *self.options)
        return self.path

    def __exit__(self, *error):
        self.cluster.cli("unmount", self.path)

    def run(self, script):
        """Runs a script in a new mount, which has no cached attributes."""
        with self:
            return subprocess.check_output(["sh", "-ec", script], cwd=self.path, text=True, umask=0o022)


@pytest.fixture
def mount(cluster, bucket, kind, tmp_path):
    return Mount(cluster, kind, bucket.name, tmp_path)


@pytest.mark.quick_cases(1)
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


@pytest.mark.quick_cases(1)
@pytest.mark.skipif(os.geteuid() != 0, reason="chown needs root")
def test_objects_get_the_permissions_of_a_write_through_a_mount(bucket, mount):
    mount.run("""mkdir team plain; chgrp 4321 team; chmod 2775 team; setfacl -dm g::rwx,o::---,u:1234:rwx team
        chgrp 99 .; chmod g+s .; setfacl -dm u:77:rwx .
        mkdir team/made; touch team/file plain/file plain/own plain/replaced
        cd plain; chown 5:6 own replaced; chmod 600 own replaced; setfacl -m u:7:r own replaced""")
    for directory in ["team", "plain"]:
        bucket.put(f"{directory}/put")
        bucket.copy_object(Key=f"{directory}/copy", CopySource=f"{bucket.name}/plain/own")
        upload = Upload(bucket, f"{directory}/parts")
        upload.complete(upload.part(1, b"x"))
    bucket.put("team/new/large", bytes(16 * MIB + 1))
    bucket.put("plain/replaced")
    pending = Upload(bucket, "team/pending")
    pending.part(1, b"secret")
    pairs = [(f"{directory}/{name}", f"{directory}/file") for directory in ["team", "plain"] for name in ["put", "copy", "parts"]]
    pairs += [("team/new", "team/made"), ("team/new/large", "team/file"), ("plain/replaced", "plain/own")]
    with mount as root:
        for pair in pairs:
            found, wanted = (subprocess.check_output(["getfacl", "-n", name], cwd=root).splitlines()[1:] for name in pair)
            assert found == wanted, pair
    mount.options = ["--sub-path", "/.atoll-s3"]
    with mount as staging:
        assert any(path.stat().st_mode & 0o077 == 0 for path in [staging, staging / pending.id["UploadId"] / "1"])


def test_listings_reads_and_deletions_agree_about_links(bucket, mount):
    mount.run("""mkdir -p m/blobs m/snapshots/r1; cd m; printf x > blobs/h; ln -s ../../blobs/h snapshots/r1/config
        ln -s snapshots/r1 latest; ln -s .. snapshots/up; ln -s missing dangling; ln -s loop loop; ln -s blobs/h latest.txt""")
    keys = ["m/blobs/h", "m/latest.txt", "m/latest/config", "m/snapshots/r1/config"]
    assert bucket.listing() == keys
    assert [page["Contents"][0]["Key"] for page in bucket.pages("list_objects_v2", MaxKeys=1)] == keys
    assert [bucket.get(key) for key in keys] == [b"x"] * 4
    assert bucket.list_objects_v2(Prefix="m/latest/")["Contents"][0]["Key"] == "m/latest/config"
    assert bucket.list_objects_v2(Prefix="m/snapshots/", Delimiter="/")["CommonPrefixes"] == [{"Prefix": "m/snapshots/r1/"}]
    for key in ["m/snapshots/up/blobs/h", "m/dangling", "m/loop", "m/latest"]:
        with fails("NoSuchKey"):
            bucket.get(key)
        bucket.delete_object(Key=key)
    with fails("AccessDenied"):
        bucket.delete_object(Key="m/latest/config")
    with fails("InvalidArgument"):
        bucket.put("m/latest")
    assert bucket.listing() == keys
    bucket.delete_object(Key="m/latest.txt")
    assert bucket.get("m/blobs/h") == b"x"
    for key in ["m/blobs/h", "m/snapshots/r1/config", "m/latest/"]:
        bucket.delete_object(Key=key)
    bucket.put("m/blobs/h")
    assert bucket.listing() == ["m/blobs/h", "m/snapshots/r1/"]


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("is_batch", [False, True])
def test_deleting_every_listed_key_lets_the_bucket_be_deleted(bucket, mount, is_batch):
    # One request may name a link's keys before those of its target. Single deletions of these are refused.
    link = "0-latest" if is_batch else "latest"
    mount.run(f"mkdir -p runs/7; cd runs; echo w > 7/weights; ln -s 7 {link}; ln -s .. 7/up; ln -s missing dangling; mkfifo pipe")
    keys = bucket.listing()
    assert len(keys) == 2
    if is_batch:
        assert "Errors" not in bucket.delete_objects(Delete={"Objects": [{"Key": key} for key in keys]})
    for key in [] if is_batch else keys:
        bucket.delete_object(Key=key)
    with fails("BucketNotEmpty"):
        bucket.delete_bucket()
    mount.run("rm runs/pipe")
    bucket.delete_bucket()


def test_deleting_the_key_of_a_link_removes_it_after_its_target(bucket, mount):
    mount.run("mkdir 7; ln -s 7 latest")
    assert bucket.listing() == ["7/", "latest/"]
    for key in bucket.listing():
        bucket.delete_object(Key=key)
    assert mount.run("ls") == ""


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize("size", [3, 100_000, pytest.param(200 * MIB, marks=pytest.mark.long)])
def test_an_object_keeps_its_description_while_its_bytes_are_unchanged(bucket, mount, size):
    def description(key):
        head = bucket.head_object(Key=key)
        return head["ContentType"] == "text/csv", head["Metadata"], bucket.get_object_tagging(Key=key)["TagSet"]

    bucket.put("k", os.urandom(size - 1) + b"a", ContentType="text/csv", Metadata={"origin": "lab"}, Tagging="a=b")
    mount.run("touch -d 2020-01-01 k; chmod 600 k; mv k moved")
    bucket.copy_object(Key="copy", CopySource=f"{bucket.name}/moved")
    assert description("moved") == description("copy") == (True, {"origin": "lab"}, [{"Key": "a", "Value": "b"}])
    bucket.put_object_tagging(Key="moved", Tagging={"TagSet": []})
    mount.run(f"touch moved; printf b | dd of=copy bs=1 seek={size - 1} conv=notrunc status=none")
    assert (description("moved"), description("copy")) == ((True, {"origin": "lab"}, []), (False, {}, []))


def test_deleting_keys_removes_only_directories_that_s3_made(bucket, mount):
    bucket.put("adopted/k")
    mount.run("mkdir -m 750 inbox; mkdir plain; touch plain/k; chmod 700 adopted")
    bucket.put("inbox/deep/k")
    bucket.delete_objects(Delete={"Objects": [{"Key": key} for key in bucket.listing()]})
    assert mount.run("stat -c '%n %a' *").splitlines() == ["adopted 700", "inbox 750", "plain 755"]
    bucket.delete_object(Key="plain/")
    assert bucket.listing() == ["adopted/", "inbox/"]
    bucket.delete_bucket()


def test_tags_leave_the_etag_of_a_mounts_file(bucket, mount):
    mount.run("echo old > k")
    before = bucket.head_object(Key="k")["ETag"]
    bucket.put_object_tagging(Key="k", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    assert bucket.get_object(Key="k", IfMatch=before)["TagCount"] == 1
    mount.run("echo new > k")
    assert bucket.head_object(Key="k")["ETag"] != before


@pytest.mark.parametrize("kind", ["nfs"])
@pytest.mark.long
def test_download_breaks_off_when_the_file_is_rewritten(cluster, bucket, mount):
    # More than both socket buffers and the windows in flight hold, so that the end is read after the rewrite.
    size = sum(int(Path(f"/proc/sys/net/ipv4/tcp_{side}mem").read_text().split()[2]) for side in "rw") + 32 * MIB
    bucket.put("k", b"a" * size)
    identifier = next(each["id"] for each in cluster.json("nfs", "list")["filesystems"] if each["name"] == bucket.name)
    address = cluster.nodes[0]["endpoints"]["http"].removeprefix("http://")

    def through_http(meanwhile):
        url, headers = f"http://{address}/v1/filesystems/{identifier}/files/k", {"Authorization": f"Bearer {cluster.token}"}
        with httpx.stream("GET", url, headers=headers, timeout=60, **PLAIN_HTTP) as response:
            pieces = response.iter_raw()
            first = next(pieces)
            mount.run(meanwhile)
            return first + b"".join(pieces)

    def rewrite(byte):
        return f"for at in 0 {size - 1}; do printf {byte} | dd of=k bs=1 seek=$at conv=notrunc status=none; done"

    assert through_http("echo appended >> k") == b"a" * size
    body = bucket.get_object(Key="k")["Body"]
    mount.run("echo more >> k; chmod 600 k")
    assert body.read().endswith(b"aappended\n")
    with pytest.raises(httpx.TransportError):
        through_http(rewrite("b"))
    body = bucket.get_object(Key="k")["Body"]
    mount.run(rewrite("c"))
    with pytest.raises(BotoCoreError):
        body.read()
