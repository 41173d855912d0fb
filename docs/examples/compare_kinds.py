"""Times one function on a network file system and on a volume, from every region."""

import collections
import itertools
import random
import statistics
import time
import uuid
from pathlib import Path

import atoll as modal

app = modal.App("compare-kinds")
nfs = modal.NetworkFileSystem.from_name("example-timing-nfs", create_if_missing=True)
volume = modal.Volume.from_name("example-timing-volume", create_if_missing=True)
FILE_SIZE = 16_384


@app.function(network_file_systems={"/nfs": nfs}, volumes={"/volume": volume})
def timed(root: str, action: str, batch: str, files: int) -> float:
    """Milliseconds to write a batch of files and make it visible to other regions, or to read one."""
    contents = {Path(root, batch, str(n)): random.Random(f"{root}/{batch}/{n}").randbytes(FILE_SIZE) for n in range(files)}
    start = time.perf_counter()  # Inside the worker, so that its start is not counted.
    if action == "write":
        Path(root, batch).mkdir()
        for path, content in contents.items():
            path.write_bytes(content)
        if root == "/volume":
            volume.commit()
    else:
        if root == "/volume":
            volume.reload()
        for path, content in contents.items():
            if path.read_bytes() != content:
                raise RuntimeError(f"{path} differs from what was written")
    return 1000 * (time.perf_counter() - start)


def summary(times: list[float]) -> str:
    return f"{statistics.median(times):.0f} ({min(times):.0f}-{max(times):.0f})"


@app.local_entrypoint()
def main(files: int = 10, samples: int = 3) -> None:
    """Each region writes new files that the next region reads, so no read comes from the writer's cache."""
    if files < 1 or samples < 1:
        raise SystemExit("--files and --samples must be at least 1")
    regions = modal.Client.from_env().regions
    pairs = list(zip(regions, regions[1:] + regions[:1], strict=True))
    times: dict[tuple[str, str, str], list[float]] = collections.defaultdict(list)
    for (writer, reader), root in itertools.product(pairs * samples, ["/nfs", "/volume"]):
        batch = uuid.uuid4().hex
        for action, region in [("write", writer), ("read", reader)]:
            times[region, action, root].append(timed.with_options(region=region).remote(root, action, batch, files))
        (volume if root == "/volume" else nfs).remove_file(batch, recursive=True)
    print(f"{files} files of {FILE_SIZE // 1024} KiB; median (min-max) of {samples} samples, in ms")
    print(f"{'region':16}{'action':8}{'NFS in ' + nfs.primary_region:>24}{'volume':>24}")
    for region, action in itertools.product(regions, ["write", "read"]):
        print(f"{region:16}{action:8}{summary(times[region, action, '/nfs']):>24}{summary(times[region, action, '/volume']):>24}")
