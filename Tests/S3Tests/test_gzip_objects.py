"""Objects that are stored with `Content-Encoding: gzip`, on a server that transcodes them as Google Cloud Storage does."""

import gzip
import random
import subprocess

import pytest

import atoll
from atoll._runtime import rclone
from test_import import job  # noqa: F401

PLAIN = random.Random(1).randbytes(50_000).hex().encode()
STORED = gzip.compress(PLAIN)


def store(server, bucket, proxy):
    """Unless a request accepts gzip, it gets the whole decompressed object and a weak ETag."""
    etag = server.client.put_object(Bucket=bucket, Key="data/a.csv", Body=STORED, ContentEncoding="gzip")["ETag"]

    def transcode(request):
        if not request.path.partition("?")[0].endswith("/a.csv"):
            return None
        if request.headers.get("If-Match", etag) != etag:
            return 412, [], b"<Error><Code>PreconditionFailed</Code></Error>"
        headers = {"ETag": f"W/{etag}", "Last-Modified": "Mon, 01 Jan 2024 00:00:00 GMT", "x-goog-stored-content-length": len(STORED)}
        return None if "gzip" in request.headers.get("Accept-Encoding", "") else (200, headers.items(), PLAIN)

    proxy.answer = transcode


def test_the_import_of_one_key_keeps_the_stored_bytes(job, proxy):  # noqa: F811
    store(job.server, job.bucket, proxy)
    job.deployment.cli("volume", "import", job.name, f"{job.source}/a.csv", variables=proxy.variables)
    assert job.tree() == {"a.csv": STORED}


@pytest.mark.parametrize("offset", [0, 1000])
def test_a_bucket_mount_reads_the_stored_bytes(minio, proxy, monkeypatch, offset):
    bucket = minio.make_bucket()
    store(minio, bucket, proxy)
    monkeypatch.setitem(rclone._PROVIDERS, "127.0.0.1", "GCS")
    secret = atoll.Secret.from_dict({"GOOGLE_ACCESS_KEY_ID": minio.access_key_id, "GOOGLE_ACCESS_KEY_SECRET": minio.secret_access_key})
    client = rclone.Rclone(atoll.CloudBucketMount(bucket, proxy.endpoint, secret=secret, force_path_style=True), "read")
    command = client.command("cat", f"--offset={offset}", "--count=2000", f"{client.remote}data/a.csv")
    assert subprocess.run(command, env=client.variables, capture_output=True, check=True).stdout == STORED[offset : offset + 2000]
    # Google's front end rewrites the header, which would invalidate the signature.
    assert not [request.path for request in proxy.requests if "accept-encoding" in request.headers["Authorization"]]
