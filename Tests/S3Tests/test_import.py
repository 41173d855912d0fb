"""`atoll volume import`."""

import gzip
import http.server
import json
import os
import signal
import subprocess
import threading
from urllib.parse import quote

import pytest

from clusters import wait_for
from gateways import MIB, concurrently
from http_api import API
from regional import Regions

ODD_KEYS = ["a b", "a+b&c", "100%", "%2F", "a?b=c#d", "é日本😀", "<'\">", "line\nbreak", "bell\a", "...", " x /-y", "n" * 255]


class Import:
    """A new bucket, and a new volume to import its prefix `data` into."""

    def __init__(self, deployment, server, name):
        self.deployment, self.server, self.name = deployment, server, name
        self.api = API(deployment.nodes[0].address, deployment.token)
        self.url, self.bucket, self.objects = self.api.create(name), server.make_bucket(), {}
        self.source = f"s3://{self.bucket}/data"

    def put(self, objects):
        concurrently(lambda key: self.server.client.put_object(Bucket=self.bucket, Key=f"data/{key}", Body=objects[key]), objects)
        self.objects |= objects

    def run(self, *arguments):
        return self.deployment.json("volume", "import", self.name, self.source, *arguments, variables=self.server.variables)

    def fail(self, source=None, **variables):
        """Returns the message of an import that must fail and publish nothing."""
        variables = self.server.variables | variables
        result = self.deployment.cli("volume", "import", self.name, source or self.source, variables=variables, check=False)
        assert result.returncode in (1, 2) and self.tree() == {}, result
        return result.stderr

    def paths(self, **query):
        return [path[1:] for path in self.api.paths(f"{self.url}/tree/", **query)]

    def tree(self, **query):
        """{path: content} of the files, without those of checkpoints."""
        entries = [entry for page in self.api.pages(f"{self.url}/tree/", **query) for entry in page["entries"]]
        paths = [entry["path"][1:] for entry in entries if entry["type"] == "file" and not entry["path"].startswith("/.atoll-s3/")]
        return {path: self.api("GET", f"{self.url}/files/{quote(path)}", **query).content for path in paths}


@pytest.fixture
def job(single, minio, name):
    yield Import(single, minio, name)
    single.cli("volume", "delete", name, "--yes")


def test_a_prefix_becomes_one_version_and_later_runs_copy_only_changes(job, proxy):
    job.put({"empty": b"", "a/small": b"old", "a/b/large": os.urandom(9 * MIB + 1), "edited": b"bucket"})
    for key in ("data/hollow/", "database", "other/file"):
        job.server.client.put_object(Bucket=job.bucket, Key=key)
    assert job.run("-m", "first load") == {"version": 1, "files": 4, "unchanged": 0, "copied_bytes": sum(map(len, job.objects.values()))}
    assert job.tree() == job.objects and set(job.paths()) == {*job.objects, "a", "a/b", "hollow"}
    assert "first load" in job.deployment.cli("volume", "history", job.name).stdout

    again = job.deployment.json("volume", "import", job.name, job.source, variables=proxy.variables)
    assert again == {"version": 1, "files": 0, "unchanged": 4, "copied_bytes": 0} and job.api.version(job.url) == 1
    assert all("list-type=2" in request.path for request in proxy.requests)

    job.put({"a/small": b"new", "added": b"1"})
    job.server.client.delete_object(Bucket=job.bucket, Key="data/empty")
    job.api("PUT", f"{job.url}/files/edited", content=b"volume", force="true")
    assert job.run() == {"version": 3, "files": 3, "unchanged": 1, "copied_bytes": 10}
    assert job.tree() == job.objects


def test_a_later_run_copies_a_file_whose_content_is_lost(minio, name, tmp_path):
    with Regions(tmp_path, ["berlin"]) as world:
        job = Import(world, minio, name)
        job.put({"lost": os.urandom(100_000), "intact": os.urandom(100_000)})
        job.run()
        world.corrupt_everywhere(job.objects["lost"])
        assert world.cli("volume", "get", name, "/lost", tmp_path / "lost", check=False).returncode == 1
        assert job.run() == {"version": 2, "files": 1, "unchanged": 1, "copied_bytes": 100_000}
        assert job.tree() == job.objects


def test_odd_keys_keep_their_names_below_a_directory(job):
    job.put({key: key.encode() for key in ODD_KEYS})
    job.run("/in/here")
    assert job.tree() == {f"in/here/{key}": data for key, data in job.objects.items()}


@pytest.mark.long
@pytest.mark.parametrize("keys", [["a//b"], ["a/" + "n" * 256], [".atoll-s3/x"], ["both", "both/file"]], ids=lambda keys: keys[0][:9])
def test_keys_without_a_path_fail_the_import(single, garage, name, keys):
    """MinIO refuses or hides most of these keys."""
    job = Import(single, garage, name)
    try:
        job.put(dict.fromkeys(["Valid", *keys], b"x"))
        assert keys[0][:20] in job.fail()
    finally:
        single.cli("volume", "delete", name, "--yes")


@pytest.mark.long
def test_a_listing_of_several_pages(job):
    job.put({f"{number % 7}/a +{number}": b"%d" % number for number in range(1_050)})
    report = job.run()
    assert report["files"] == 1_050 and job.tree() == job.objects
    assert job.run() == {"version": report["version"], "files": 0, "unchanged": 1_050, "copied_bytes": 0}


def test_an_interrupted_import_publishes_nothing_and_resumes(job, proxy):
    # More objects than are copied at once, so some are complete when the last one is requested.
    job.put({f"{number:02}": os.urandom(10_000) for number in range(50)})
    proxy.hold = lambda method, path: path.endswith("/data/49")
    variables = {**os.environ, **proxy.variables, "ATOLL_ENDPOINT": job.api.address, "ATOLL_TOKEN": job.api.token}
    command = [os.environ["ATOLL_BINARY"], "volume", "import", job.name, job.source, "--json"]
    with subprocess.Popen(command, env=variables, stderr=subprocess.PIPE, text=True) as process:
        try:
            wait_for(proxy.holding.is_set)
            process.send_signal(signal.SIGINT)
            _, errors = process.communicate(timeout=60)
        finally:
            process.kill()
    assert process.returncode != 0 and "again" in errors, errors
    assert job.tree() == {}

    job.put({"00": b"changed since the checkpoint"})
    report = job.run()
    assert report["files"] == 50 and 10_000 < report["copied_bytes"] < 400_000
    assert job.tree() == job.objects
    # The checkpoint took a version number, and has left the history.
    kept = [row["version"] for row in job.deployment.json("volume", "history", job.name)["versions"]]
    assert report["version"] > 1 and [version for version in kept if version > 0] == [report["version"]]
    assert not [path for path in job.paths() if "import-" in path]


def test_an_object_that_is_replaced_midway_is_never_mixed(job, proxy):
    job.put({"large": os.urandom(13 * MIB), "small": b"x"})

    def replace_before_the_last_range(request):
        if request.headers.get("range", "").endswith(f"-{13 * MIB - 1}"):
            job.put({"large": os.urandom(13 * MIB)})

    proxy.answer = replace_before_the_last_range
    message = job.fail(**proxy.variables)
    assert "data/large" in message and "changed" in message
    job.run()
    assert job.tree() == job.objects


def test_a_wrong_source_or_key_changes_nothing(job):
    job.put({"file": b"x"})
    assert "no-such-bucket" in job.fail("s3://no-such-bucket")
    assert "no objects" in job.fail(f"s3://{job.bucket}/dat")
    assert "s3://" in job.fail(job.bucket)
    assert "InvalidAccessKeyId" in job.fail(AWS_ACCESS_KEY_ID="unknown")
    message = job.fail(AWS_SECRET_ACCESS_KEY="mistyped-secret")
    assert "SignatureDoesNotMatch" in message and "mistyped-secret" not in message
    assert job.api.version(job.url) == 0


def publish(job, *actions):
    resources = [f"arn:aws:s3:::{job.bucket}{'' if action == 'ListBucket' else '/*'}" for action in actions]
    statement = {"Effect": "Allow", "Principal": "*", "Action": [f"s3:{action}" for action in actions], "Resource": resources}
    job.server.client.put_bucket_policy(Bucket=job.bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def test_a_public_bucket_needs_no_keys(job):
    no_keys, wrong_keys = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}, {"AWS_ACCESS_KEY_ID": "unknown"}
    job.put({"a": b"1", "b c+": b"22"})
    assert "not signed" in job.fail(**no_keys)
    assert "--no-sign-request" in job.fail(**wrong_keys)

    def run(source, keys, *options):
        return job.deployment.json("volume", "import", job.name, source, *options, variables=job.server.variables | keys)["files"]

    publish(job, "GetObject")
    assert run(f"{job.source}/b c+", no_keys) == 1 and job.tree() == {"b c+": b"22"}
    publish(job, "GetObject", "ListBucket")
    assert run(job.source, wrong_keys, "--no-sign-request") == 1 and job.tree() == job.objects


def test_a_single_object_is_imported_into_the_directory(job):
    job.put({"model": os.urandom(5 * MIB), "model.json": b"{}"})
    assert "no objects" in job.fail(f"{job.source}/model/") and "no objects" in job.fail(f"{job.source}//model")
    job.source += "/model"
    assert job.run("/in")["files"] == 1 and job.tree() == {"in/model": job.objects["model"]}
    assert job.run("/in")["unchanged"] == 1


def test_archived_objects_are_named_and_can_be_skipped(job, proxy):
    job.put({"cold-large": os.urandom(5 * MIB), "cold-small": b"1", "warm": b"22"})
    proxy.answer = lambda request: "/cold-" in request.path and (403, [], b"<Error><Code>InvalidObjectState</Code></Error>")
    message, names = job.fail(**proxy.variables), [f"{job.source}/cold-large", f"{job.source}/cold-small"]
    assert all(f"{name} is archived" in message for name in names) and "--skip-archived" in message
    report = job.deployment.json("volume", "import", job.name, job.source, "--skip-archived", variables=proxy.variables)
    assert (report["files"], report["copied_bytes"], report["archived"], sorted(report["archived_objects"])) == (1, 0, 2, names)
    assert job.tree() == {"warm": b"22"}
    assert job.run()["files"] == 2 and job.tree() == job.objects


def test_an_object_that_changes_between_the_passes_is_copied_again(job, proxy):
    job.put({"a": b"old", "b": b"same"})

    def replace_before_the_last_listing(request):
        if "list-type" in request.path and any(each.path.endswith("/data/a") for each in proxy.requests):
            job.put({"a": b"new", "c": b"added"})

    proxy.answer = replace_before_the_last_listing
    job.deployment.json("volume", "import", job.name, job.source, variables=proxy.variables)
    assert job.tree() == {"a": b"new", "b": b"same", "c": b"added"}


def test_a_gzip_encoded_object_keeps_its_stored_bytes(job):
    """Unless a request accepts gzip, Google Cloud Storage decompresses such an object and ignores Range."""
    stored = gzip.compress(b"row\n" * 100_000)
    entry = f'<Key>data/a.csv</Key><LastModified>2024-01-01T00:00:00.000Z</LastModified><ETag>"1"</ETag><Size>{len(stored)}</Size>'

    class Bucket(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, body = 200, f"<ListBucketResult><Contents>{entry}</Contents></ListBucketResult>".encode()
            if self.path.endswith("/a.csv"):
                status, body = (206, stored) if "gzip" in self.headers.get("accept-encoding", "") else (200, gzip.decompress(stored))
            self.send_response(status)
            self.send_header("content-length", str(len(body)))
            if status == 206:
                self.send_header("content-encoding", "gzip")
            self.end_headers()
            self.wfile.write(body)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        variables = job.server.variables | {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.server_port}"}
        job.deployment.cli("volume", "import", job.name, job.source, variables=variables)
        server.shutdown()
    assert job.tree() == {"a.csv": stored}
