"""The S3 API respects the regions of a volume."""

import os

import pytest
from botocore.exceptions import ClientError

from clusters import REGIONS

INSIDE = REGIONS[:2]


def assert_denied(method, **arguments):
    with pytest.raises(ClientError) as caught:
        method(**arguments)
    error = caught.value.response["Error"]
    assert error["Code"] == "AccessDenied" and all(region in error["Message"] for region in INSIDE), error


@pytest.fixture
def restricted(gateway, name):
    yield gateway.create("volume", f"{name}-restricted", "--replicate-to", ",".join(INSIDE))
    gateway.cluster.cli("volume", "delete", f"{name}-restricted", "--yes")


def test_a_client_outside_is_denied(restricted):
    data, outside = os.urandom(70_000), restricted.via(2)
    restricted.put("key", data)
    assert_denied(outside.list_objects_v2)
    for method in (outside.get_object, outside.put_object, outside.delete_object, outside.create_multipart_upload):
        assert_denied(method, Key="key")
    assert restricted.via(1).get("key") == data


def test_a_copy_may_enter_the_regions_but_not_leave_them(restricted, bucket):
    data, source = os.urandom(70_000), f"{restricted.name}/key"
    bucket.put("public", data)
    restricted.copy_object(Key="key", CopySource=f"{bucket.name}/public")
    assert restricted.get("key") == data
    assert_denied(bucket.copy_object, Key="copy", CopySource=source)
    upload = bucket.create_multipart_upload(Key="copy")["UploadId"]
    assert_denied(bucket.upload_part_copy, Key="copy", CopySource=source, UploadId=upload, PartNumber=1)
    assert bucket.listing() == ["public"]
