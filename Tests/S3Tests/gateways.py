"""Clients of a cluster's S3 API."""

import base64
import contextlib
import functools
import hashlib
import os
import uuid
import zlib
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from clusters import PLAIN_HTTP
from servers import s3_client

MIB = 1 << 20
# The smallest part that may precede another.
PART = os.urandom(5 * MIB)
# Reflected polynomial and size in bytes.
CRCS = {"CRC32C": (0x82F63B78, 4), "CRC64NVME": (0x9A6C9329AC4BC9B5, 8)}


def digest(algorithm, data):
    if algorithm == "CRC32":
        return zlib.crc32(data).to_bytes(4, "big")
    if algorithm not in CRCS:
        return hashlib.new(algorithm.lower(), data).digest()
    polynomial, size = CRCS[algorithm]
    table = list(range(256))
    for _ in range(8):
        table = [entry >> 1 ^ polynomial * (entry & 1) for entry in table]
    crc = mask = 256**size - 1
    for byte in data:
        crc = table[(crc ^ byte) & 255] ^ crc >> 8
    return (crc ^ mask).to_bytes(size, "big")


@functools.cache
def checksum(algorithm, data):
    return base64.b64encode(digest(algorithm, data)).decode()


def etag(data, suffix=""):
    return f'"{digest("MD5", data).hex()}{suffix}"'


def concurrently(function, items):
    with ThreadPoolExecutor(9) as pool:
        return list(pool.map(function, items))


@contextlib.contextmanager
def fails(code):
    with pytest.raises(ClientError) as caught:
        yield
    assert caught.value.response["Error"]["Code"] == code, caught.value


def assert_error(response, status, code):
    assert response.status_code == status and f"<Code>{code}</Code>" in response.text, (response, response.text)


class Gateway:
    """The S3 endpoints of a `Cluster` or a `Deployment`, with a key that may write."""

    def __init__(self, cluster, endpoints=None):
        self.cluster = cluster
        self.endpoints = endpoints or [
            "http://" + node["endpoints"]["s3"].removeprefix("http://") for node in cluster.json("status")["nodes"]
        ]
        self.key = self.create_key(uuid.uuid4().hex, "--write")
        self.clients = [s3_client(endpoint, *self.key) for endpoint in self.endpoints]

    def create_key(self, name, *options):
        token = self.cluster.json("token", "create", name, "--s3", *options)
        return token["access_key_id"], token["secret_access_key"]

    def create(self, kind, name, *options):
        self.cluster.cli(kind, "create", name, *options)
        return Bucket(self, name, self.clients[0])


class Bucket:
    """Also has the methods of a boto3 client, with `Bucket` filled in."""

    def __init__(self, gateway, name, client):
        self.gateway, self.name, self.client = gateway, name, client

    def __getattr__(self, method):
        return functools.partial(getattr(self.client, method), Bucket=self.name)

    def via(self, node):
        return Bucket(self.gateway, self.name, self.gateway.clients[node % len(self.gateway.clients)])

    def using(self, key, **config):
        return Bucket(self.gateway, self.name, s3_client(self.client.meta.endpoint_url, *key, **config))

    def put(self, key, data=b"", **options):
        return self.put_object(Key=key, Body=data, **options)

    def get(self, key, **options):
        return self.get_object(Key=key, **options)["Body"].read()

    def pages(self, method, **options):
        return self.client.get_paginator(method).paginate(Bucket=self.name, **options)

    def listing(self):
        return [entry["Key"] for page in self.pages("list_objects_v2") for entry in page.get("Contents", [])]

    def sign(self, method, path, headers):
        """Returns a signed request and its signer."""
        url = f"{self.client.meta.endpoint_url}/{self.name}/{path}"
        request = AWSRequest(method, url, {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", **headers})
        signer = SigV4Auth(Credentials(*self.gateway.key), "s3", "us-east-1")
        signer.add_auth(request)
        return request, signer

    def raw(self, method, path, headers, body=None):
        request, _ = self.sign(method, path, headers)
        return send(method, request.url, request.headers, body)


def send(method, url, headers=(), body=None):
    headers = {name: value.encode() for name, value in dict(headers).items()}
    return httpx.request(method, url, headers=headers, content=body, timeout=120, **PLAIN_HTTP)


class Upload:
    """A multipart upload. Successive parts go to different nodes."""

    def __init__(self, bucket, key, **options):
        self.bucket = bucket
        self.id = {"Key": key, "UploadId": bucket.create_multipart_upload(Key=key, **options)["UploadId"]}

    def part(self, number, data, **checksums):
        reply = self.bucket.via(number).upload_part(**self.id, PartNumber=number, Body=data, **checksums)
        return {"PartNumber": number, "ETag": reply["ETag"], **checksums}

    def complete(self, *parts, **options):
        return self.bucket.complete_multipart_upload(**self.id, MultipartUpload={"Parts": parts}, **options)
