"""Atoll's network protocols beside servers that are made for them: S3 and MinIO, NFS and NFS-Ganesha, small writes and etcd."""

import base64
import contextlib
import functools
import http.client
import importlib
import json
import os
import urllib.parse
from collections.abc import Iterator
from typing import Any

import peers
from cluster import Cluster
from harness import KINDS, MIB, Bench, Failure, Figures, Report, figure_table, number, paragraphs, run, table, timed
from workloads import in_parallel, write_random

KIND_OF = {title: kind for kind, title in KINDS.items()}
SMALL_OBJECT_BYTES, VALUE_BYTES, CLIENTS = 4096, 100, 16
#: By their names in the output of `atoll bench nfs`.
NFS_OPERATIONS = {
    "write": "Write a file and sync it, MiB/s",
    "read": "Read it, MiB/s",
    "random": "Random 4 KiB reads a second",
    "create": "Files created a second",
    "stat": "`stat` calls a second",
    "remove": "Files removed a second",
}

Request = tuple[str, str, bytes | None]  # Method, path and body.


def send(address: str, requests: list[Request], headers: dict[str, str]) -> list[bytes]:
    """Sends the requests in turn on one connection, and returns the replies."""
    replies = []
    with contextlib.closing(http.client.HTTPConnection(address)) as connection:
        for method, path, body in requests:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            replies.append(response.read())
            if response.status >= 300:
                raise Failure(f"{method} {path} on {address} failed with status {response.status}: {replies[-1]!r}")
    return replies


@contextlib.contextmanager
def bucket(bench: Bench, system: str) -> Iterator[tuple[Any, str]]:
    """Starts one server. Yields a boto3 client and the name of an empty bucket."""

    def client(endpoint: str, key: str, secret: str) -> Any:
        config = importlib.import_module("botocore.config").Config(signature_version="s3v4", s3={"addressing_style": "path"})
        return (
            importlib.import_module("boto3")
            .Session(key, secret, region_name="us-east-1")
            .client("s3", endpoint_url=endpoint, config=config)
        )

    if system in KIND_OF:
        with Cluster(bench, KIND_OF[system]) as cluster:
            token = json.loads(cluster.run("token", "create", "bench", "--s3", "--write", "--json"))
            yield (
                client(f"http://{cluster.nodes[0]['endpoints']['s3']}", token["access_key_id"], token["secret_access_key"]),
                KIND_OF[system],
            )
    else:
        with bench.directory() as directory, peers.Servers(directory) as servers:
            minio = client(peers.minio(servers), peers.MINIO_KEY, peers.MINIO_KEY)
            minio.create_bucket(Bucket="bench")
            yield minio, "bench"


def measure_s3(bench: Bench) -> Report:
    mib, count, file = bench.size(256, quick=8), bench.size(200, quick=20), bench.scratch / "object"
    write_random(file, mib)
    objects = {f"small{n}": os.urandom(SMALL_OBJECT_BYTES) for n in range(count)}

    def measure_system(system: str) -> Figures:
        with bucket(bench, system) as (client, name):

            def url(call: str, key: str) -> str:
                return str(client.generate_presigned_url(call, {"Bucket": name, "Key": key}))

            endpoint = client.meta.endpoint_url
            address, curl = urllib.parse.urlsplit(endpoint).netloc, ["curl", "--fail", "--silent", "--show-error"]
            puts = [("PUT", url("put_object", key).removeprefix(endpoint), content) for key, content in objects.items()]
            gets: list[Request] = [("GET", url("get_object", key).removeprefix(endpoint), None) for key in objects]
            figures = {
                "Large PUT, MiB/s": mib / timed(run, *curl, "--upload-file", file, url("put_object", "large")),
                "Large GET, MiB/s": mib / timed(run, *curl, "--output", os.devnull, url("get_object", "large")),
                "Small PUTs a second": count / timed(send, address, puts, {}),
                "Small GETs a second": count / timed(send, address, gets, {}),
            }
            run("sh", "-c", '"$@" | cmp - "$0"', file, *curl, url("get_object", "large"))
            if send(address, gets, {}) != list(objects.values()):
                raise Failure(f"{system} returned objects that differ from what was written")
            return figures

    results = bench.repeat([KINDS["volume"], KINDS["nfs"], *peers.installed("MinIO")], measure_system)
    caption = f"One object of {mib} MiB, and {count} of {SMALL_OBJECT_BYTES >> 10} KiB. {peers.note('MinIO')}"
    return Report({"s3": paragraphs(caption, figure_table("", results))})


def measure_metadata(bench: Bench) -> Report:
    count = bench.size(200, quick=10)

    def rates(address: str, headers: dict[str, str], requests: list[Request]) -> Figures:
        alone, *shares = (requests[n :: CLIENTS + 1] for n in range(CLIENTS + 1))
        client = functools.partial(send, address, headers=headers)
        return {
            "1 client": count / timed(client, alone),
            f"{CLIENTS} clients": CLIENTS * count / timed(in_parallel, client, shares, CLIENTS),
        }

    def measure_system(system: str) -> Figures:
        values = {f"key{n}": os.urandom(VALUE_BYTES) for n in range((CLIENTS + 1) * count)}
        if system in KIND_OF:
            with Cluster(bench, "nfs", nodes=3) as cluster:
                files = f"/v1/filesystems/{cluster.filesystems['nfs']['id']}/files"
                requests: list[Request] = [("PUT", f"{files}/{key}", value) for key, value in values.items()]
                return rates(cluster.leader("nfs")["endpoints"]["http"], cluster.authorization, requests)
        with bench.directory() as directory, peers.Servers(directory) as servers:
            pairs = ({"key": base64.b64encode(key.encode()).decode(), "value": base64.b64encode(values[key]).decode()} for key in values)
            return rates(peers.etcd(servers), {}, [("POST", "/v3/kv/put", json.dumps(pair).encode()) for pair in pairs])

    results = bench.repeat([KINDS["nfs"], *peers.installed("etcd")], measure_system)
    caption = f"Writes a second, when each client writes {count} values of {VALUE_BYTES} bytes. {peers.note('etcd')}"
    return Report({"metadata": paragraphs(caption, figure_table("", results))})


def measure_nfs(bench: Bench) -> Report:
    mib, files, image, disk = bench.size(32, quick=1), bench.size(200, quick=10), bench.scratch / "image", bench.scratch / "disk"
    # Ganesha's changes to directories are durable only on a file system with a journal, which the machine's own may lack.
    run("dd", "if=/dev/zero", f"of={image}", "bs=4M", f"count={bench.size(768, quick=320)}", "oflag=direct")
    run("mkfs.ext4", "-E", "lazy_itable_init=0,lazy_journal_init=0,nodiscard", image)
    device = run("losetup", "--direct-io=on", "--find", "--show", image).strip()
    try:
        run("mount", "--mkdir", device, disk)
    finally:
        run("losetup", "--detach", device)  # Takes effect when the part's mount namespace ends.
    sizes = [f"--rounds={bench.rounds}", f"--bytes={mib * MIB}", f"--files={files}"]
    result = json.loads(run(bench.program, "bench", "nfs", "--parts", "servers", *sizes, "--scratch", disk, "--json"))
    if peers.installed("NFS-Ganesha") and result["no_other_server"]:
        raise Failure(result["no_other_server"])
    measured = {row["measure"]: row for row in result["comparison"]}
    if any(row["durability_differs"] for row in measured.values()):
        raise Failure("NFS-Ganesha replied before its changes were on the disk, so the servers cannot be compared")

    def cells(row: dict[str, Any]) -> list[str]:
        return [number(server["speed"]["median"] * (1e6 / MIB if row["unit"] == "mb_per_s" else 1)) for server in row["servers"]]

    servers = ["Atoll", "NFS-Ganesha", "NFS-Ganesha, default export"][: len(measured["read"]["servers"])]
    rows = ([title, *cells(measured[name])] for name, title in NFS_OPERATIONS.items())
    caption = f"One file of {mib} MiB, and {files} small files. {peers.note('NFS-Ganesha')}"
    return Report({"nfs": paragraphs(caption, table(["", *servers], rows))})
