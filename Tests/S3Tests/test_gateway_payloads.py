"""Checksums, aws-chunked bodies, and bodies of the wrong length."""

import http.client
import socket
from urllib.parse import urlsplit

import pytest

from gateways import MIB, PART, assert_error, checksum, digest, fails, send

pytestmark = pytest.mark.one_node


@pytest.mark.long(kind="nfs")
def test_checksums(bucket):
    data = PART[:70_001]
    for algorithm in ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"]:
        field = {f"Checksum{algorithm}": checksum(algorithm, data)}
        bucket.put("k", data, **field)
        with fails("BadDigest"):
            bucket.put("k", b"other", **field)
        assert field.items() <= bucket.head_object(Key="k", ChecksumMode="ENABLED").items()
    with fails("BadDigest"):
        bucket.put("k", ContentMD5=checksum("MD5", data))
    assert_error(bucket.raw("PUT", "k", {"x-amz-content-sha256": "0" * 64}, b"x"), 400, "XAmzContentSHA256Mismatch")
    assert bucket.get("k") == data


def test_copy_keeps_the_checksum(gateway, bucket, kind):
    bucket.put("k", b"x", ChecksumAlgorithm="SHA256")
    for target in [bucket, gateway.create(kind, bucket.name + "-2")]:
        target.copy_object(Key="copy", CopySource=f"{bucket.name}/k")
        assert target.head_object(Key="copy", ChecksumMode="ENABLED").get("ChecksumSHA256") == checksum("SHA256", b"x")


@pytest.mark.parametrize("signed", [False, True])
@pytest.mark.long(kind="nfs")
def test_aws_chunked_with_trailer(bucket, signed):
    chunks = [PART[:65_536], b"last chunk", b""]
    data = b"".join(chunks)
    headers = {
        "x-amz-content-sha256": f"STREAMING-{'AWS4-HMAC-SHA256' if signed else 'UNSIGNED'}-PAYLOAD-TRAILER",
        "content-encoding": "aws-chunked",
        "x-amz-trailer": "x-amz-checksum-crc32",
        "x-amz-decoded-content-length": str(len(data)),
    }
    request, signer = bucket.sign("PUT", "k", headers)
    signatures = [request.headers["Authorization"][-64:]]

    def sign(label, *contents):
        lines = [f"AWS4-HMAC-SHA256-{label}", request.context["timestamp"], signer.credential_scope(request), signatures[-1]]
        signatures.append(signer.signature("\n".join(lines + [digest("SHA256", content).hex() for content in contents]), request))
        return signatures[-1].encode()

    body = b""
    for chunk in chunks:
        extension = b";chunk-signature=" + sign("PAYLOAD", b"", chunk) if signed else b""
        body += b"%x%s\r\n%s" % (len(chunk), extension, chunk and chunk + b"\r\n")
    trailer = f"x-amz-checksum-crc32:{checksum('CRC32', data)}".encode()
    if signed:
        trailer += b"\r\nx-amz-trailer-signature:" + sign("TRAILER", trailer + b"\n")
    body += trailer + b"\r\n\r\n"
    send("PUT", request.url, request.headers, body).raise_for_status()
    corrupt = send("PUT", request.url, request.headers, body.replace(b"last chunk", b"LAST CHUNK"))
    assert_error(corrupt, *((403, "SignatureDoesNotMatch") if signed else (400, "BadDigest")))
    assert_error(send("PUT", request.url, request.headers, body[:1000]), 400, "IncompleteBody")
    assert bucket.get("k") == data
    assert "ContentEncoding" not in bucket.head_object(Key="k")


def begin_put(bucket, length, body):
    request, _ = bucket.sign("PUT", "d/k", {"Content-Length": str(length)})
    url = urlsplit(request.url)
    connection = http.client.HTTPConnection(url.netloc, timeout=120)
    connection.request("PUT", url.path, body, dict(request.headers))
    return connection


@pytest.mark.long(kind="nfs")
def test_oversized_put_is_refused_before_its_body(bucket):
    connection = begin_put(bucket, (5 << 30) + 1, None)
    assert b"<Code>EntityTooLarge</Code>" in connection.getresponse().read()
    connection.close()


def test_truncated_body_stores_nothing(bucket):
    for length in [3 * MIB, 30 * MIB]:
        with begin_put(bucket, length, PART[: 2 * MIB]).sock as connection:
            connection.shutdown(socket.SHUT_WR)
            assert not connection.recv(100).startswith(b"HTTP/1.1 200")
        assert bucket.listing() == []
