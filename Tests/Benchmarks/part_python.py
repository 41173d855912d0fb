"""The Python SDK's transfers beside those of the command line, and the cost of a function call."""

import statistics
import sys

import atoll
from cluster import Cluster
from harness import Bench, Figures, Report, duration, figure_table, paragraphs, run, timed
from workloads import write_random

PROLOGUE = "import atoll, sys\nvolume, local = atoll.Volume.from_name('volume'), sys.argv[1]\n"
UPLOAD = PROLOGUE + "with volume.batch_upload() as batch: batch.put_file(local, '/file')"
DOWNLOAD = PROLOGUE + "with open(local, 'wb') as file: volume.read_file_into_fileobj('/file', file)"


def call_seconds(bench: Bench, count: int) -> list[float]:
    with Cluster(bench, "volume") as cluster:
        app = atoll.App("bench")

        @app.function(volumes={str(cluster.scratch / "mount"): atoll.Volume.from_name("volume")}, serialized=True)
        def identity(value: int) -> int:
            return value

        with app.run():
            return [timed(identity.remote, value) for value in range(count)]


def measure(bench: Bench) -> Report:
    mib, calls, original = bench.size(256, quick=8), bench.size(1000, quick=20), bench.scratch / "original"
    write_random(original, mib)

    def transfer(client: str) -> Figures:
        with Cluster(bench, "volume") as cluster:
            copy = cluster.scratch / "copy"
            if client == "Python SDK":
                up, down = timed(run, sys.executable, "-c", UPLOAD, original), timed(run, sys.executable, "-c", DOWNLOAD, copy)
            else:
                up = timed(cluster.run, "volume", "put", "volume", original, "/file")
                down = timed(cluster.run, "volume", "get", "volume", "/file", copy)
            run("cmp", original, copy)
            return {"Upload": up, "Download": down}

    results = bench.repeat(["Python SDK", "Command line"], transfer)
    first, *later = call_seconds(bench, calls + 1)
    block = paragraphs(
        f"A file of {mib} MiB, in seconds:",
        figure_table("", results),
        f"With a volume mounted, a function's first `remote()` call took {duration(first)}. "
        f"The median of the next {calls:,} calls was {duration(statistics.median(later))}.",
    )
    return Report({"python": block})
