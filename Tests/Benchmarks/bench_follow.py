"""Measures the delay until a following mount shows a new version, on a local cluster of its own with the map `aws`.

In the writer's region the clock starts when the commit or the tag returns. In a remote region it starts when a watch there reports the
version as complete. It stops when a reader, which polls every millisecond, has read the new content. A negative delay means that the
follower was first.
"""

import argparse
import io
import json
import math
import os
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx

import atoll

HOME, REMOTE = "us-east-1", "ap-northeast-1"
TIMEOUT_S = 60


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def commit(volume: atoll.Volume, files: dict[str, bytes], wait: str) -> float:
    with volume.batch_upload(force=True, wait=wait) as batch:
        for path, content in files.items():
            batch.put_file(io.BytesIO(content), path)
    return time.perf_counter()


def time_of_content(file: Path, content: bytes) -> float:
    deadline = time.perf_counter() + TIMEOUT_S
    while file.read_bytes() != content:
        if time.perf_counter() > deadline:
            raise TimeoutError(f"{file} did not change within {TIMEOUT_S} s")
        time.sleep(0.001)
    return time.perf_counter()


def time_of_event(node: httpx.Client, url: str, query: dict[str, str]) -> float:
    if not node.get(url, params=query).raise_for_status().json()["versions"]:
        raise TimeoutError("the watch reported no new version")
    return time.perf_counter()


def measure(options: argparse.Namespace, folder: Path, nodes: dict[str, httpx.Client], region: str, tag: str | None) -> list[float]:
    """Returns the delay of each round in milliseconds."""
    name, query, delays = f"{region}-{tag or 'newest'}", {"tag": tag} if tag else {}, []
    url = "/filesystems/" + json.loads(run(options.atoll, "volume", "create", name, "--home", HOME, "--json"))["id"]
    volume, point = atoll.Volume.from_name(name, client=atoll.Client(region=HOME)), folder / name

    def move_tag() -> float:
        nodes[HOME].put(f"{url}/tags/{tag}", json={}).raise_for_status()
        return time.perf_counter()

    unchanged = {f"data/{number // 100}/{number}": b"unchanged" for number in range(options.files)}
    commit(volume, {"round": b"", **unchanged}, "all")
    if tag:
        move_tag()
    point.mkdir()
    run(options.atoll, "mount", f"volume/{name}", point, "--region", region, "--follow", *query.values())
    try:
        with ThreadPoolExecutor(2) as pool:
            for number in range(options.rounds):
                for path in unchanged:
                    (point / path).stat()
                files = {"round": b"%d" % number, "model": os.urandom(options.kib << 10)}
                if tag:
                    commit(volume, files, "all")
                cursor = nodes[region].get(f"{url}/watch", params=query).raise_for_status().json()["cursor"]
                event = pool.submit(time_of_event, nodes[region], f"{url}/watch", {**query, "after": str(cursor)})
                shown = pool.submit(time_of_content, point / "round", files["round"])
                returned = move_tag() if tag else commit(volume, files, "majority")
                reported = event.result()
                delays.append(1000 * (shown.result() - (returned if region == HOME else reported)))
    finally:
        run(options.atoll, "unmount", point)
    return delays


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", help="the program")
    parser.add_argument("--rounds", type=int, default=40, help="versions per row (default %(default)s)")
    parser.add_argument("--files", type=int, default=100, help="unchanged files that the follower has looked up (default %(default)s)")
    parser.add_argument("--kib", type=int, default=1024, help="new content per version (default %(default)s)")
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("ATOLL_")]:
        del os.environ[name]
    os.environ["ATOLL_BINARY"] = options.atoll = os.path.abspath(options.atoll)
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        os.environ["ATOLL_CLUSTER"] = str(folder / "cluster")
        try:
            run(options.atoll, "up", "--detach")
            headers = {"authorization": f"Bearer {(folder / 'cluster/admin-token').read_text().strip()}"}
            urls = {
                node["region"]: f"http://{node['endpoints']['http']}/v1"
                for node in json.loads(run(options.atoll, "status", "--json"))["nodes"]
            }
            nodes = {
                region: httpx.Client(base_url=url, headers=headers, timeout=TIMEOUT_S, trust_env=False) for region, url in urls.items()
            }
            print("| Follows | Region | Measured from | Median | p95 | Maximum |\n|---|---|---|---|---|---|")
            for region in (HOME, REMOTE):
                for tag in (None, "prod"):
                    delays = sorted(measure(options, folder, nodes, region, tag))
                    start = "watch event" if region == REMOTE else "tag's return" if tag else "commit's return"
                    results = [statistics.median(delays), delays[math.ceil(0.95 * len(delays)) - 1], delays[-1]]
                    cells = ["A tag" if tag else "The newest", region, start, *(f"{result:.1f} ms" for result in results)]
                    print(f"| {' | '.join(cells)} |", flush=True)
        finally:
            run(options.atoll, "down")


if __name__ == "__main__":
    main()
