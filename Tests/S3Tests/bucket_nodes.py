"""Deployments whose nodes keep their packs in a bucket."""

import contextlib
import hashlib
import os
import re
import tempfile
from pathlib import Path

import httpx

from clusters import PLAIN_HTTP, wait_for

MIB = 1 << 20
CACHE = 16 * MIB


def write_credentials(node, access_key_id, secret_access_key):
    draft = node.directory / "credentials.new"
    draft.write_text(f"[default]\naws_access_key_id = {access_key_id}\naws_secret_access_key = {secret_access_key}\n")
    draft.replace(node.directory / "credentials")


def attach(node, server, bucket=None, **settings):
    """Configures a bucket and the smallest caches. Returns the bucket's name."""
    bucket = bucket or server.make_bucket()
    write_credentials(node, server.access_key_id, server.secret_access_key)
    node.config["http"] = {"open_metrics": True}
    node.config["limits"] = {"cache_bytes": CACHE}
    node.config["object_store"] = {
        "url": f"s3://{bucket}/packs",
        "endpoint": server.endpoint,
        "region": server.region,
        "credentials_file": "credentials",
        "cache_bytes": CACHE,
        "upload_after_s": 1,
        **settings,
    }
    return bucket


def metric(node, name):
    def find():
        text = httpx.get(f"http://{node.address}/metrics", timeout=60, **PLAIN_HTTP).text
        return re.search(rf"^atoll_object_store_{name} (\S+)$", text, re.MULTILINE)

    return float(wait_for(find)[1])


def doctor_is_satisfied(deployment):
    [finding] = [each for each in deployment.json("doctor", check=False)["findings"] if each["what"] == "object store of node-1"]
    return finding["grade"] == "ok"


def content_files(node):
    chunks = node.directory / "data/chunks"
    return [*chunks.glob("packs/*.pack"), *chunks.glob("cache/*")]


def disk_bytes(node):
    total = 0
    for path in content_files(node):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def wait_for_uploads(node):
    wait_for(lambda: all(path.with_suffix(".stub").exists() for path in content_files(node) if path.suffix == ".pack"))
    wait_for(lambda: metric(node, "backlog_bytes") == 0)


def restart(node):
    node.kill()
    node.start()
    wait_for(node.is_ready)


def restart_cold(node):
    """Afterwards the node's file content is only in the bucket."""
    wait_for_uploads(node)
    node.kill()
    for path in content_files(node):
        path.unlink()
    restart(node)


class Files:
    """A new file system of random files. `via` chooses the node of a request; the default is the first."""

    def __init__(self, deployment, kind="volume", *options):
        self.deployment, self.kind, self.name, self.digests = deployment, kind, f"{kind}-data", {}
        self.cli("create", *options)

    def cli(self, command, *arguments, via=None, check=True):
        variables = {"ATOLL_ENDPOINT": via.address} if via else {}
        return self.deployment.cli(self.kind, command, self.name, *arguments, variables=variables, check=check)

    def put(self, path, size, *arguments, **options):
        content = os.urandom(size)
        with tempfile.NamedTemporaryFile() as local:
            Path(local.name).write_bytes(content)
            result = self.cli("put", local.name, path, *arguments, **options)
        if result.returncode == 0:
            self.digests[path] = hashlib.sha256(content).digest()
        return result

    def get(self, path, **options):
        """A read that succeeds must return the right content."""
        with tempfile.TemporaryDirectory() as directory:
            local = Path(directory) / "file"
            result = self.cli("get", path, local, **options)
            if result.returncode == 0:
                assert hashlib.sha256(local.read_bytes()).digest() == self.digests[path], path
        return result

    def verify(self, **options):
        for path in self.digests:
            self.get(path, **options)

    def restore_and_verify(self, location, *options, variables=None):
        """Replaces the file system by its backup."""
        self.cli("delete", "--yes")
        self.deployment.cli("restore", location, *options, variables=variables)
        self.verify()
