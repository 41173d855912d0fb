"""Stores a safetensors model in a volume, and times loading it in another region beside the local disk."""

import hashlib
import os
import tempfile
import time
from pathlib import Path

import ml_dtypes  # noqa: F401  (adds bfloat16 to NumPy)
from huggingface_hub import snapshot_download
from safetensors.numpy import load_file

import atoll as modal

app = modal.App("model-weights")
volume = modal.Volume.from_name("example-models", create_if_missing=True)
PATTERNS = ["*.safetensors", "*.json", "*.txt", "*.model"]


def fetch(model: str) -> Path:
    if Path(model).is_dir():
        return Path(model)
    return Path(snapshot_download(model, allow_patterns=PATTERNS, ignore_patterns=["onnx/*", "openvino/*", "coreml/*"]))


def evict(files: list[Path]) -> None:
    """Removes the files from the kernel's page cache."""
    for path in files:
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def load(file: Path) -> tuple[float, list[str]]:
    """The seconds to load a shard and touch every byte, and a fingerprint of each tensor."""
    start = time.perf_counter()
    tensors = load_file(file)
    for tensor in tensors.values():
        tensor.reshape(-1).view("uint8").max(initial=0)
    seconds = time.perf_counter() - start
    return seconds, sorted(
        f"{name} {each.dtype} {each.shape} {hashlib.sha256(each.tobytes()).hexdigest()}" for name, each in tensors.items()
    )


def measure(place: str, files: list[Path], expected: list[list[str]]) -> None:
    mib = sum(file.stat().st_size for file in files) / 2**20
    for cache in ("cold", "warm"):
        times, fingerprints = zip(*map(load, files), strict=True)
        if list(fingerprints) != expected:
            raise SystemExit(f"the tensors loaded from the {place} differ from the original")
        print(f"{place:28}{cache}{sum(times):9.2f} s{mib / sum(times):9.0f} MiB/s")


@app.local_entrypoint()
def main(model: str = "openai-community/gpt2", region: str = "", drop_caches: bool = False) -> None:
    """Store --model, a name on Hugging Face or a folder, and load it in --region.

    A cold load uses a new mount, or local files that were evicted from the page cache. --drop-caches (root) empties the whole page cache,
    which includes the files of local nodes. Nodes keep their own chunk caches.
    """
    regions = modal.Client.from_env().regions
    region = region or regions[-1]
    if region not in regions:
        raise SystemExit(f"unknown region {region!r}; the cluster has {', '.join(regions)}")
    folder, name = fetch(model), Path(model).resolve().name
    if not (shards := sorted(folder.rglob("*.safetensors"))):
        raise SystemExit(f"cannot load {model}: it has no .safetensors file; choose another model")
    expected = [load(shard)[1] for shard in shards]

    start = time.perf_counter()
    with volume.batch_upload(force=True, wait="all") as batch:
        for file in (file for pattern in PATTERNS for file in folder.rglob(pattern)):
            batch.put_file(file, name / file.relative_to(folder))
    mib = sum(shard.stat().st_size for shard in shards) / 2**20
    print(f"stored {name} ({mib:.0f} MiB) in every region in {time.perf_counter() - start:.1f} s")

    evict(shards)
    if drop_caches:
        os.sync()
        Path("/proc/sys/vm/drop_caches").write_text("1")
    measure("local disk", shards, expected)
    with tempfile.TemporaryDirectory() as point, volume.read_only().mount(point, region=region):
        measure(f"volume in {region}", [Path(point, name, shard.relative_to(folder)) for shard in shards], expected)
    print(f"all {sum(map(len, expected))} tensors are equal")
