"""A node's claims on its prefix in a versioned bucket."""

import pytest

from bucket_nodes import Files, attach, metric, restart, restart_cold, wait_for_uploads

UPLOADS = 4


@pytest.mark.parametrize("erasing", ["allowed", "denied", pytest.param("ignored", marks=pytest.mark.long)])
def test_old_claims_leave_no_delete_markers_or_doctor_warns(deploy, minio, proxy, erasing):
    deployment, bucket = deploy(), minio.make_bucket()
    minio.client.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    answer = {"denied": (403, [], b"<Error><Code>AccessDenied</Code></Error>"), "ignored": (204, [], b"")}.get(erasing)
    proxy.answer = lambda request: answer if "versionId=" in request.path else None
    [node] = deployment.nodes
    attach(node, minio, bucket, endpoint=proxy.endpoint)
    files = Files(deployment.start())

    def upload(name):
        files.put(f"/{name}", 200_000)
        wait_for_uploads(node)

    def claims(kind):
        return [each["Key"] for each in minio.client.list_object_versions(Bucket=bucket).get(kind, []) if "/owner/" in each["Key"]]

    upload("first")
    restart(node)
    for number in range(UPLOADS):
        upload(number)
    warnings = [each["text"] for each in deployment.json("doctor", check=False)["findings"] if each["what"].startswith("bucket version")]
    if erasing == "allowed":
        assert (claims("DeleteMarkers"), warnings, metric(node, "retained_claims")) == ([], [], 0)
    else:
        assert len(claims("DeleteMarkers")) >= UPLOADS and "s3:DeleteObjectVersion" in warnings[0]
    node.process.terminate()
    assert node.process.wait(60) == 0
    # The node may have stopped between a claim and the deletion of its predecessor.
    assert 1 <= len(set(claims("Versions")) - set(claims("DeleteMarkers"))) <= 2
    assert all("/owner/" in request.path for request in proxy.requests if "versionId=" in request.path)
    restart(node)
    restart_cold(node)
    files.verify()
