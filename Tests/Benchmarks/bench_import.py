"""Compares `atoll volume import` into one node with `rclone copy` into a directory, from the same MinIO and on the same disk (TMPDIR).

Atoll's copy is durable when the command ends, so rclone is also timed with a `sync` after it. A ratio above 1 means that Atoll is faster.
"""

import argparse
import os
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any

from bench_s3 import connect, run, running_node, servers, timed


def measure(atoll: Path, minio: Any, bucket: str) -> tuple[float, float, float]:
    """The seconds of the import, of rclone, and of rclone with `sync`. Each round has a new node, so nothing is deduplicated."""
    with tempfile.TemporaryDirectory() as directory:
        os.environ.update(minio.variables, ATOLL_CLUSTER=f"{directory}/cluster")
        with running_node(atoll):
            run(atoll, "volume", "create", "data")
            imported = timed(atoll, "volume", "import", "data", f"s3://{bucket}")
            copied = timed(servers.tool("rclone"), "copy", f"minio:{bucket}", f"{directory}/copied")
            start = time.perf_counter()
            os.sync()
            synced = copied + time.perf_counter() - start
            run(atoll, "volume", "get", "data", "/", f"{directory}/imported")
            run("diff", "--recursive", "--exclude", ".atoll-s3", f"{directory}/copied", f"{directory}/imported")
    return imported, copied, synced


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", type=Path)
    parser.add_argument("--large", type=int, default=16, help="number of 64 MiB objects")
    parser.add_argument("--small", type=int, default=2_000, help="number of 16 KiB objects")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    for name in list(os.environ):
        if name.startswith(("ATOLL_", "AWS", "RCLONE_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ.update(servers.AWS_ISOLATION, RCLONE_CONFIG=os.devnull)
    with tempfile.TemporaryDirectory() as directory, servers.MinIO(directory) as minio:
        client = connect("minio", minio.endpoint, minio.access_key_id, minio.secret_access_key)
        print("| Objects | Import | rclone | Ratio | rclone and sync | Ratio |\n|---|---|---|---|---|---|")
        for count, size, label in [(options.large, 64 << 20, "64 MiB"), (options.small, 16 << 10, "16 KiB")]:
            bucket = minio.make_bucket()
            for number in range(count):
                client.put_object(Bucket=bucket, Key=f"{number // 100}/{number}", Body=os.urandom(size))
            rounds = [measure(options.atoll.resolve(), minio, bucket) for _ in range(options.rounds)]
            imported, *others = (statistics.median(times) for times in zip(*rounds, strict=True))
            print(f"| {count:,} of {label} | {imported:.2f} s |", *(f"{each:.2f} s | {each / imported:.2f} |" for each in others))


if __name__ == "__main__":
    main()
