"""Trains with a PyTorch DataLoader on a volume in another region, beside the local disk. Needs requirements-training.txt."""

# The type checker runs without these packages.
# mypy: disable-error-code="import-not-found, import-untyped", allow-subclassing-any

import io
import os
import random
import tarfile
import tempfile
import time
import zlib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import numpy
import pyarrow
import torch
from PIL import Image
from torch.utils.data import DataLoader, Dataset, IterableDataset, get_worker_info

import atoll as modal

app = modal.App("training")
CLASSES, EPOCHS, SHARDS, SIDE = 5, 3, 16, 384
START_OF_SCAN, END_OF_IMAGE = b"\xff\xda", b"\xff\xd9"  # JPEG markers.
Sample = tuple[torch.Tensor, int, int]  # Pixels, label, and the CRC-32 of the JPEG.
Checksums = Counter[tuple[int, int]]  # How often each label and CRC-32 occurs.


def generate(root: Path, samples: int) -> Checksums:
    """Writes the same JPEGs in three layouts. An image is its class's pattern, a stronger pattern of its own, and noise."""
    rng, files = numpy.random.default_rng(0), []
    patterns = rng.integers(48, size=(CLASSES, 6, 6, 3), dtype="uint8")
    for index in range(samples):
        label = int(rng.integers(CLASSES))
        coarse = Image.fromarray(patterns[label] + rng.integers(96, size=(6, 6, 3), dtype="uint8"))
        noise = rng.integers(103, size=(SIDE, SIDE, 3), dtype="uint8")
        pixels = numpy.asarray(coarse.resize((SIDE, SIDE), Image.Resampling.BILINEAR)) + noise
        files.append(root / f"folder/{label}/{index}.jpg")
        files[-1].parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(pixels).save(files[-1], quality=95, progressive=True)

    (root / "tar").mkdir()
    for shard in range(SHARDS):
        with tarfile.open(root / f"tar/{shard}.tar", "w", format=tarfile.GNU_FORMAT) as archive:
            for file in files[shard::SHARDS]:
                archive.add(file, file.relative_to(root / "folder"))

    schema = pyarrow.schema({"image": pyarrow.binary(), "label": pyarrow.int64()})
    with pyarrow.ipc.new_file(root / "images.arrow", schema) as writer:
        for rows in (files[first : first + 100] for first in range(0, samples, 100)):
            writer.write(pyarrow.record_batch([[row.read_bytes() for row in rows], [int(row.parent.name) for row in rows]], schema))
    return Counter((int(file.parent.name), zlib.crc32(file.read_bytes())) for file in files)


def decode(jpeg: bytes, label: int) -> Sample:
    """Decodes only the first scan, a thumbnail, because a full decode would hide the cost of storage. The checksum covers every byte."""
    second_scan = jpeg.index(START_OF_SCAN, jpeg.index(START_OF_SCAN) + 1)
    image = Image.open(io.BytesIO(jpeg[:second_scan] + END_OF_IMAGE))
    image.draft("RGB", (SIDE // 8, SIDE // 8))
    return torch.from_numpy(numpy.array(image)), label, zlib.crc32(jpeg)


class Folder(Dataset[Sample]):
    """One file per image, in one directory per class."""

    def __init__(self, root: Path) -> None:
        self.files = sorted(root.glob("folder/*/*.jpg"))

    def __len__(self) -> int:
        return len(self.files)

    def __getitem__(self, index: int) -> Sample:
        return decode(self.files[index].read_bytes(), int(self.files[index].parent.name))


class Tar(IterableDataset[Sample]):
    """Each worker streams its share of the shards, in a new order in every epoch."""

    def __init__(self, root: Path) -> None:
        self.shards = sorted(root.glob("tar/*.tar"))

    def __iter__(self) -> Iterator[Sample]:
        worker = get_worker_info()
        shards = self.shards[worker.id :: worker.num_workers] if worker else self.shards
        for shard in random.sample(shards, len(shards)):
            with tarfile.open(shard, "r|") as archive:
                for member in archive:
                    if file := archive.extractfile(member):
                        yield decode(file.read(), int(Path(member.name).parent.name))


class Arrow(Dataset[Sample]):
    """One memory-mapped file. The forked workers inherit the mapping."""

    def __init__(self, root: Path) -> None:
        self.table = pyarrow.ipc.open_file(pyarrow.memory_map(str(root / "images.arrow"))).read_all()

    def __len__(self) -> int:
        return len(self.table)

    def __getitem__(self, index: int) -> Sample:
        return decode(self.table["image"][index].as_py(), self.table["label"][index].as_py())


def train(layout: type[Folder | Tar | Arrow], root: Path, workers: int, expected: Checksums) -> Iterator[tuple[float, float]]:
    """Yields each epoch's samples per second and accuracy. The first epoch includes opening the dataset and starting the workers."""
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.AvgPool2d(8), torch.nn.Flatten(), torch.nn.Linear(3 * 6 * 6, CLASSES))
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    start = time.perf_counter()
    loader = DataLoader(
        layout(root), batch_size=32, shuffle=layout is not Tar, num_workers=workers, persistent_workers=True, multiprocessing_context="fork"
    )
    for epoch in range(1, EPOCHS + 1):
        seen: Checksums = Counter()
        correct = 0
        for pixels, labels, checksums in loader:
            scores = model(pixels.permute(0, 3, 1, 2) / 64 - 2)
            optimizer.zero_grad()
            torch.nn.functional.cross_entropy(scores, labels).backward()
            optimizer.step()
            correct += int((scores.argmax(1) == labels).sum())
            seen.update(zip(labels.tolist(), checksums.tolist(), strict=True))
        seconds = time.perf_counter() - start
        if seen != expected:
            missing, unexpected = (expected - seen).total(), (seen - expected).total()
            raise SystemExit(f"{layout.__name__} in {root}, epoch {epoch}: {missing} samples are missing and {unexpected} are unexpected")
        yield seen.total() / seconds, correct / seen.total()
        start = time.perf_counter()


def evict(files: list[Path], drop_caches: bool) -> None:
    """Removes the files, or everything, from the kernel's page cache."""
    os.sync()
    for path in files:
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    if drop_caches:
        Path("/proc/sys/vm/drop_caches").write_text("3")


@app.local_entrypoint()
def main(samples: int = 3000, workers: int = 4, drop_caches: bool = False) -> None:
    """Store --samples images from the first region, and train on them in the last with --workers loader processes.

    A first epoch uses a new mount, or local files that were evicted from the page cache. --drop-caches (root) empties the whole page cache,
    which includes the files of local nodes. Nodes keep their own chunk caches. Later epochs may be served from the page cache.
    """
    if min(samples, workers) < 1:
        raise SystemExit("--samples and --workers must be at least 1")
    torch.set_num_threads(1)  # Leaves the processors to the workers.
    regions = modal.Client.from_env().regions
    volume = modal.Volume.from_name("example-training", create_if_missing=True, client=modal.Client(region=regions[0]))
    with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as scratch:  # /tmp may be in memory.
        local, name = Path(scratch, "local"), f"{samples}-images"
        expected = generate(local, samples)
        files = [path for path in local.rglob("*") if path.is_file()]
        with volume.batch_upload(force=True, wait="all") as batch:
            batch.put_directory(local, name)
        dataset = volume.at(volume.history(limit=1)[0])  # Nothing can change in one version, so the kernel opens cached files by itself.
        mib = sum(file.stat().st_size for file in files if file.suffix == ".jpg") / 2**20
        print(f"stored {samples} images ({mib:.0f} MiB) in three layouts from {regions[0]}; samples/s in {regions[-1]}:")

        next(train(Folder, local, workers, expected))  # Keeps PyTorch's one-time setup out of the first measurement.
        print("layout  epoch  local disk  volume  ratio  accuracy")
        for layout in (Folder, Tar, Arrow):
            evict(files, drop_caches)
            on_disk = list(train(layout, local, workers, expected))
            with dataset.mount(Path(scratch, "mount"), region=regions[-1]) as point:
                evict([], drop_caches)
                on_volume = list(train(layout, Path(point, name), workers, expected))
            for epoch, ((disk, _), (rate, accuracy)) in enumerate(zip(on_disk, on_volume, strict=True), start=1):
                print(f"{layout.__name__.lower():8}{epoch:5}{disk:12.0f}{rate:8.0f}{rate / disk:7.2f}{accuracy:10.0%}", flush=True)
    print(f"every epoch delivered exactly the {expected.total()} samples that were stored")
