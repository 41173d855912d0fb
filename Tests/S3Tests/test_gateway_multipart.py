"""Multipart uploads."""

import pytest

from gateways import PART, Upload, checksum, digest, etag, fails


@pytest.mark.quick_cases(1)
def test_upload_across_nodes(bucket):
    upload = Upload(bucket, "d/k", Metadata={"a": "1"})
    last = upload.part(10_000, b"x")
    upload.part(2, b"replaced")
    first = upload.part(2, PART)
    upload.part(3, b"omitted")
    assert list(bucket.pages("list_parts", **upload.id, MaxParts=2).search("Parts[].PartNumber")) == [2, 3, 10_000]
    assert bucket.listing() == []
    for _ in range(2):
        assert upload.complete(first, last)["ETag"] == etag(digest("MD5", PART) + digest("MD5", b"x"), "-2")
    assert bucket.via(1).get("d/k") == PART + b"x"
    assert bucket.head_object(Key="d/k")["Metadata"] == {"a": "1"}
    assert "Uploads" not in bucket.list_multipart_uploads()


@pytest.mark.long(kind="nfs")
def test_part_copy(bucket):
    bucket.put("source", PART)
    upload = Upload(bucket, "k")
    parts = []
    for number, options in [(1, {}), (2, {"CopySourceRange": "bytes=3-9"})]:
        reply = bucket.upload_part_copy(**upload.id, PartNumber=number, CopySource=f"{bucket.name}/source", **options)
        parts.append({"PartNumber": number, "ETag": reply["CopyPartResult"]["ETag"]})
    upload.complete(*parts)
    assert bucket.get("k") == PART + PART[3:10]


@pytest.mark.long(kind="volume")
def test_errors_leave_the_upload_usable(bucket):
    bucket.put("k")
    upload = Upload(bucket, "k")
    one, two = upload.part(1, b"1"), upload.part(2, b"2")
    for code, parts in [
        ("EntityTooSmall", [one, two]),
        ("InvalidPartOrder", [two, one]),
        ("InvalidPart", [one | {"PartNumber": 2}]),
        ("InvalidPart", [one | {"PartNumber": 3}]),
        ("MalformedXML", []),
    ]:
        with fails(code):
            upload.complete(*parts)
    with fails("InvalidArgument"):
        upload.part(10_001, b"")
    with fails("PreconditionFailed"):
        upload.complete(two, IfNoneMatch="*")
    upload.complete(two)
    assert bucket.get("k") == b"2"


@pytest.mark.long(kind="nfs")
def test_second_completion_with_other_parts_fails(bucket):
    upload = Upload(bucket, "k")
    one, two = upload.part(1, b"1"), upload.part(2, b"2")
    upload.complete(one)
    with fails("NoSuchUpload"):
        upload.complete(two)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(("algorithm", "mode"), [("SHA256", "COMPOSITE"), ("CRC32", "FULL_OBJECT"), ("CRC64NVME", "FULL_OBJECT")])
@pytest.mark.long(kind="volume")
def test_checksums(bucket, algorithm, mode):
    field = f"Checksum{algorithm}"
    upload = Upload(bucket, "k", ChecksumAlgorithm=algorithm, ChecksumType=mode)
    parts = [upload.part(number, data, **{field: checksum(algorithm, data)}) for number, data in [(1, PART), (2, b"x")]]
    if mode == "COMPOSITE":
        expected = checksum(algorithm, digest(algorithm, PART) + digest(algorithm, b"x")) + "-2"
    else:
        expected = checksum(algorithm, PART + b"x")
        with fails("BadDigest"):
            upload.complete(*parts, ChecksumType=mode, **{field: checksum(algorithm, b"")})
    assert upload.complete(*parts)[field] == expected == bucket.head_object(Key="k", ChecksumMode="ENABLED")[field]


def test_list_and_abort(bucket):
    uploads = [Upload(bucket, key) for key in ["a", "a", "b/c"]]
    assert list(bucket.pages("list_multipart_uploads", MaxUploads=1).search("Uploads[].UploadId")) == [
        upload.id["UploadId"] for upload in uploads
    ]
    for upload in uploads:
        part = upload.part(1, b"x")
        bucket.via(2).abort_multipart_upload(**upload.id)
        with fails("NoSuchUpload"):
            upload.part(1, b"x")
        with fails("NoSuchUpload"):
            upload.complete(part)
    assert "Uploads" not in bucket.list_multipart_uploads()
    bucket.delete_bucket()


def test_file_system_with_an_unfinished_upload_is_restored(cluster, bucket, tmp_path):
    bucket.put("k", b"data", Metadata={"a": "b"})
    Upload(bucket, "unfinished").part(1, b"x")
    cluster.cli("backup", tmp_path / "backup", bucket.name)
    cluster.cli("restore", tmp_path / "backup", bucket.name, "--as", f"{bucket.name}-2")
    reply = bucket.get_object(Bucket=f"{bucket.name}-2", Key="k")
    assert (reply["Body"].read(), reply["Metadata"]) == (b"data", {"a": "b"})
