"""Measures the time from `atoll volume tag` in Virginia to a loaded safetensors model in Tokyo, on a local cluster with the map `aws`.

Each release changes a tenth of the model's bytes, and is complete in every region before it is tagged. "Moved" is when the follower shows
it, and "load" is the time that a server then takes to load it. Needs root, to drop the kernel's caches before each release.
"""

import argparse
import os
import statistics
import time
from pathlib import Path

import numpy as np
from huggingface_hub import hf_hub_download
from safetensors.numpy import load_file, save_file

from weights_cluster import REGIONS, TIMEOUT_S, Cluster, running_cluster

MODES = {"--follow": [], "--follow --warm": ["--warm"], "--follow --warm --passthrough": ["--warm", "--passthrough"]}


def publish(cluster: Cluster, model: Path, release: int) -> None:
    """Stores the model with its release number."""
    folder = cluster.scratch / "upload"
    folder.mkdir(exist_ok=True)
    tensors, generator = load_file(model), np.random.default_rng(release)
    for tensor in tensors.values():
        if tensor.nbytes >= 1 << 22:
            part = tensor.reshape(-1)[: tensor.size // 10]
            part[:] = generator.standard_normal(part.size)
    save_file(tensors, folder / "model.safetensors")
    (folder / "release").write_text(str(release))
    for path in folder.iterdir():
        cluster.run("volume", "put", "bench", path, f"/{path.name}", "--force", "--wait", "all")


def release(cluster: Cluster, number: int) -> tuple[float, float]:
    """Seconds from the tag until the move, and for the load."""
    os.sync()
    Path("/proc/sys/vm/drop_caches").write_text("1")
    start = time.perf_counter()
    cluster.run("volume", "tag", "bench", "prod")
    while (cluster.point / "release").read_text() != str(number):
        if time.perf_counter() > start + TIMEOUT_S:
            raise TimeoutError("the follower did not move")
        time.sleep(0.005)
    moved = time.perf_counter()
    tensors = load_file(cluster.point / "model.safetensors")
    loaded = time.perf_counter()
    expected = load_file(cluster.scratch / "upload/model.safetensors")
    if tensors.keys() != expected.keys() or any(not np.array_equal(tensors[name], expected[name]) for name in expected):
        raise RuntimeError("the loaded tensors differ from those of the release")
    return moved - start, loaded - moved


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", help="the program")
    parser.add_argument("--model", default="openai-community/gpt2", help="a name on Hugging Face, or a file (default %(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="releases per row (default %(default)s)")
    options = parser.parse_args()
    model = Path(options.model if os.path.isfile(options.model) else hf_hub_download(options.model, "model.safetensors"))
    print("| Mount | Moved | Load | Total |\n|---|---|---|---|")
    with running_cluster(options.atoll, len(REGIONS), "aws") as cluster:
        number = 0
        publish(cluster, model, number)
        cluster.run("volume", "tag", "bench", "prod")
        for index, (title, words) in enumerate(MODES.items()):
            cache = ["--cache-dir", str(cluster.scratch / f"cache-{index}")] if words else []
            with cluster.mounted(REGIONS[-1], "--follow", "prod", *words, *cache):
                load_file(cluster.point / "model.safetensors")
                rounds = []
                for _ in range(options.rounds):
                    number += 1
                    publish(cluster, model, number)
                    rounds.append(release(cluster, number))
            medians = [statistics.median(column) for column in (*zip(*rounds, strict=True), map(sum, rounds))]
            print(f"| `{title}` | {' | '.join(f'{seconds:.2f} s' for seconds in medians)} |", flush=True)


if __name__ == "__main__":
    main()
