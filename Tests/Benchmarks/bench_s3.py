"""Measures cold reads and the S3 gateway against MinIO on the same disk (TMPDIR). A ratio above 1 means that Atoll is faster.

The part `encryption` compares Atoll with a key to Atoll without one.
"""

import argparse
import contextlib
import importlib
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path += [str(Path(__file__).resolve().parents[2] / "Tests" / name) for name in ("S3Tests", "PythonSDKTests")]
servers = importlib.import_module("servers")
Times = dict[str, dict[str, float]]


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def timed(*command: str | Path) -> float:
    os.sync()
    start = time.perf_counter()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return time.perf_counter() - start


def verify(*command: str | Path) -> None:
    run("sh", "-c", '"$@" | cmp - input', "sh", *command)


def connect(name: str, endpoint: str, key: str, secret: str) -> Any:
    """Defines an rclone remote and returns a boto3 client."""
    settings = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": endpoint, "ACCESS_KEY_ID": key, "SECRET_ACCESS_KEY": secret}
    os.environ.update({f"RCLONE_CONFIG_{name.upper()}_{option}": value for option, value in settings.items()})
    return servers.s3_client(endpoint, key, secret)


@contextlib.contextmanager
def running_node(atoll: Path, *options: str) -> Iterator[Any]:
    try:
        run(atoll, "up", "--detach", "--regions", "a", "--map", "none", *options)
        yield json.loads(run(atoll, "status", "--json"))["nodes"][0]
    finally:
        run(atoll, "down")


@contextlib.contextmanager
def peaks(label: str, node: Any) -> Iterator[None]:
    done, sizes = threading.Event(), [0]

    def sample() -> None:
        while not done.wait(0.1):
            with contextlib.suppress(FileNotFoundError):
                sizes.append(sum(path.stat().st_blocks * 512 for path in Path(node["data_dir"]).rglob("*")))

    threading.Thread(target=sample).start()
    try:
        yield
    finally:
        done.set()
    memory = int(Path(f"/proc/{node['pid']}/status").read_text().split("VmHWM:")[1].split()[0])
    print(f"{label}: peak RSS {memory >> 10} MiB, peak data directory {max(sizes) >> 20} MiB", flush=True)


def cold(atoll: Path, minio: Any, mib: int, order: int) -> Times:
    run("rclone", "copyto", "input", "minio:bench-minio/file")
    reads = {"volume": [str(atoll), "volume", "get", "data", "/file", "-"], "minio": ["rclone", "cat", "minio:bench-minio/file"]}
    with running_node(atoll, "--object-store", "s3://bench-minio/packs", "--object-cache", f"{max(16, mib // 10)}MiB") as node:
        run(atoll, "volume", "create", "data")
        with peaks("write and verify", node):
            run(atoll, "volume", "put", "data", "input", "/file")
            verify(*reads["volume"])
    # The restart empties the memory cache. The disk cache holds the end of the file, which the read evicts before it gets there.
    with running_node(atoll) as node, peaks("cold read", node):
        return {"cold read": {name: timed(*reads[name]) for name in list(reads)[::order]}}


def gateway(atoll: Path, minio: Any, mib: int, order: int) -> Times:
    times: Times = defaultdict(dict)
    with running_node(atoll) as node:
        for kind in ("volume", "nfs"):
            run(atoll, kind, "create", f"bench-{kind}")
        token = json.loads(run(atoll, "token", "create", "bench", "--s3", "--write", "--json"))
        for name in ["volume", "minio", "nfs"][::order]:
            keys = token["access_key_id"], token["secret_access_key"]
            client = minio if name == "minio" else connect(name, f"http://{node['endpoints']['s3']}", *keys)
            put, get = (
                client.generate_presigned_url(call, {"Bucket": f"bench-{name}", "Key": "single"}) for call in ("put_object", "get_object")
            )
            remote = f"{name}:bench-{name}/multipart"
            multipart = ["--s3-upload-cutoff=0", "--s3-disable-checksum", "--ignore-checksum", "--s3-no-check-bucket"]
            for tool, upload, download in [
                ("curl", ["-fsS", "-T", "input", put], ["-fsS", get]),
                ("rclone", ["copyto", *multipart, "input", remote], ["cat", remote]),
            ]:
                write_input(mib)
                times[f"PUT by {tool}"][name] = timed(tool, *upload)
                times[f"GET by {tool}"][name] = timed(tool, *download)
                verify(tool, *download)
    return times


def encryption(atoll: Path, minio: Any, mib: int, order: int) -> Times:
    times: Times = defaultdict(dict)
    Path("key").touch(0o600)
    Path("key").write_bytes(os.urandom(32))
    for name in ["encrypted", "plain"][::order]:
        os.environ["ATOLL_CLUSTER"] = str(Path(name).absolute())
        node_key, key = ([option, "key"] if name == "encrypted" else [] for option in ("--object-key-file", "--key-file"))
        read = [str(atoll), "volume", "get", "data", "/file", "-"]
        with running_node(atoll, "--object-store", f"s3://bench-minio/{name}", "--object-cache", f"{max(16, mib // 10)}MiB", *node_key):
            run(atoll, "volume", "create", "data")
            times["write through the bucket"][name] = timed(atoll, "volume", "put", "data", "input", "/file")
            verify(*read)
        with running_node(atoll):
            times["cold read"][name] = timed(*read)
        os.environ["ATOLL_CLUSTER"] += "-local"
        with running_node(atoll):
            run(atoll, "volume", "create", "data")
            run(atoll, "volume", "put", "data", "input", "/file")
            times["backup to a bucket"][name] = timed(atoll, "backup", f"s3://bench-minio/backup-{name}", *key)
        os.environ["ATOLL_CLUSTER"] += "-restored"
        with running_node(atoll):
            times["restore"][name] = timed(atoll, "restore", f"s3://bench-minio/backup-{name}", *key)
            verify(*read)
    return times


def write_input(mib: int) -> None:
    """Every upload needs new bytes, because Atoll deduplicates."""
    with Path("input").open("wb") as file:
        file.writelines(os.urandom(1 << 20) for _ in range(mib))


def main() -> None:
    parts = {"cold": (cold, 2560), "gateway": (gateway, 1024), "encryption": (encryption, 512)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", type=lambda path: Path(path).resolve())
    parser.add_argument("--part", choices=parts, action="append", help="default: all")
    parser.add_argument(
        "--size", type=int, help="MiB (default: 2560 for cold, with a tenth as cache; 1024 for gateway; 512 for encryption)"
    )
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    for name in list(os.environ):
        if name.startswith(("ATOLL_", "AWS", "RCLONE_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    tools = servers.tool("rclone").parent
    os.environ.update(servers.AWS_ISOLATION, RCLONE_CONFIG=os.devnull, S3_TOOLS=str(tools.parent), PATH=f"{tools}:{os.environ['PATH']}")
    for part in options.part or parts:
        measure, mib = parts[part][0], options.size or parts[part][1]
        rounds = []
        for number in range(options.rounds):
            with tempfile.TemporaryDirectory() as directory, servers.MinIO(f"{directory}/minio") as server:
                os.chdir(directory)
                os.environ.update(server.variables, ATOLL_CLUSTER=f"{directory}/cluster")
                server.make_bucket("bench-minio")
                write_input(mib)
                client = connect("minio", server.endpoint, server.access_key_id, server.secret_access_key)
                rounds.append(measure(options.atoll, client, mib, -1 if number % 2 else 1))
                os.chdir("/")
        for label, names in rounds[0].items():
            rates = {name: mib / statistics.median(times[label][name] for times in rounds) for name in names}
            title, baseline = ("plain", rates.pop("plain")) if "plain" in rates else ("MinIO", rates.pop("minio"))
            for name, rate in rates.items():
                print(f"{label}, {name}: {rate:.0f} MiB/s, {title} {baseline:.0f} MiB/s, ratio {rate / baseline:.2f}", flush=True)


if __name__ == "__main__":
    main()
