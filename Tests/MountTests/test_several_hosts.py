"""Jobs on several hosts share one volume and do not reload before each step. The result is right, or a conflict is listed."""

import functools
import io
import os
import shutil

import fsspec
import pyarrow as pa
import pyarrow.dataset as ds
import pytest

import atoll
from mounts import HOME, LOCAL, MANUAL, THIRD, files_in, together
from tiers import count

RANKS = count(quick=4, long=8)
CONFIG = b'{"layers": 12}'
ROWS = 100

pytestmark = pytest.mark.filterwarnings("ignore:.*conflicts with another commit")


def commit(point):
    """Returns the commit's conflicts."""
    return atoll.VolumeMount(point).commit().conflicts


def reload(point):
    atoll.VolumeMount(point).reload()


def listed(volume):
    """The volume's conflicts. The SDK and the command must agree on them."""
    conflicts = volume.handle.conflicts()
    shown = volume.cluster.json("volume", "conflicts", volume.name, "--region", HOME)["conflicts"]
    assert [(row["index"], row["path"]) for row in shown] == [(conflict.index, conflict.path) for conflict in conflicts]
    return conflicts


def paths(conflicts):
    return sorted(conflict.path.lstrip("/") for conflict in conflicts)


def mount_ranks(volume, ranks):
    return [volume.mount(*MANUAL, region=[HOME, LOCAL][rank % 2]) for rank in range(ranks)]


def shard(directory, step, rank):
    return {f"{directory}/shard-{rank}": f"step {step} of rank {rank}".encode(), f"{directory}/config.json": CONFIG}


def checkpoint(step, ranks):
    return {path: content for rank in range(ranks) for path, content in shard(f"step-{step}", step, rank).items()}


def save(point, step, rank):
    (point / f"tmp-{step}").mkdir(exist_ok=True)
    for path, content in shard(f"tmp-{step}", step, rank).items():
        (point / path).write_bytes(content)


def test_ranks_save_checkpoints_on_mounts(volume):
    points = mount_ranks(volume, RANKS)
    for step in range(1, 4):
        for rank, point in enumerate(points):
            save(point, step, rank)
        assert together(*(functools.partial(commit, point) for point in points[1:])) == [()] * (RANKS - 1)
        # Rank 0 has neither committed its directory nor seen the other shards.
        (points[0] / f"tmp-{step}").rename(points[0] / f"step-{step}")
        if step > 1:
            shutil.rmtree(points[0] / f"step-{step - 1}")
        assert commit(points[0]) == ()
        assert volume.published() == checkpoint(step, RANKS)
        reload(points[0])
    assert os.listdir(points[0]) == ["step-3"]
    assert listed(volume) == []


def test_ranks_save_checkpoints_through_the_sdk(volume):
    def upload(step, rank):
        with handles[rank % 2].batch_upload(force=True) as batch:
            for path, content in shard(f"tmp-{step}", step, rank).items():
                batch.put_file(io.BytesIO(content), path)
        return batch.receipt.conflicts

    handles = [atoll.Volume.from_name(volume.name, client=volume.cluster.client(region=region)) for region in (HOME, LOCAL)]
    files = fsspec.filesystem("atoll", data_dir=volume.cluster.directory, region=HOME)
    for step in (1, 2):
        assert together(*(functools.partial(upload, step, rank) for rank in range(RANKS))) == [()] * RANKS
        files.mv(f"{volume.name}/tmp-{step}", f"{volume.name}/step-{step}", recursive=True)
    handles[0].remove_file("step-1", recursive=True)
    assert volume.published() == checkpoint(2, RANKS)
    assert listed(volume) == []


def test_a_third_host_watches_the_events_grow(volume):
    trainer, watcher = volume.mount(*MANUAL, region=HOME), volume.mount("--read-only", region=THIRD)
    with open(trainer / "events", "ab", 0) as log:
        log.write(b"step 1\n")
        commit(trainer)
        reload(watcher)
        # As TensorBoard does, it keeps the file open and reads on from its end.
        with open(watcher / "events", "rb", 0) as events:
            assert events.read() == b"step 1\n"
            log.write(b"step 2\n")
            commit(trainer)
            reload(watcher)
            assert events.read() == b"step 2\n"


def test_a_late_shard_follows_its_directory(volume):
    first, late = mount_ranks(volume, 2)
    save(first, 1, 0)
    commit(first)
    reload(late)
    save(late, 1, 1)
    (first / "tmp-1").rename(first / "step-1")
    commit(first)
    conflicts = commit(late)
    assert volume.published() == checkpoint(1, 2)
    assert conflicts and paths(listed(volume)) == paths(conflicts)


def test_ranks_commit_after_rank_0_has_renamed_their_directory(volume):
    first, *others = points = mount_ranks(volume, 3)
    for step in (1, 2):
        for rank, point in enumerate(points):
            save(point, step, rank)
        (first / f"tmp-{step}").rename(first / f"step-{step}")
        assert commit(first) == ()
        assert [paths(commit(point)) for point in others] == [[f"tmp-{step}"]] * 2
    reload(others[0])
    assert volume.published() == files_in(others[0]) == checkpoint(1, 3) | checkpoint(2, 3)


def test_a_shard_that_was_committed_unfinished_follows_its_directory(volume):
    first, slow = mount_ranks(volume, 2)
    halves = [os.urandom(300_000) for _ in range(2)]
    for point in (first, slow):
        (point / "tmp").mkdir()
    with open(slow / "tmp/shard", "wb", 0) as file:
        file.write(halves[0])
        os.fsync(file.fileno())
        commit(slow)
        file.write(halves[1])
    (first / "tmp").rename(first / "step")
    commit(first)
    assert paths(commit(slow)) == ["tmp"]
    assert volume.published() == {"step/shard": b"".join(halves)}


def test_a_writer_keeps_its_path_when_another_host_renames_its_open_file(volume):
    volume.put({"model": b"good"})
    careful, stale = mount_ranks(volume, 2)
    with open(stale / "model", "r+b", 0) as file:
        (careful / "model").rename(careful / "model.bak")
        commit(careful)
        file.write(b"first")
        assert paths(commit(stale)) == ["model"]
        reload(stale)
        file.write(b" and second")
    assert commit(stale) == ()
    assert volume.published() == files_in(stale) == {"model": b"first and second", "model.bak": b"good"}


def test_removing_a_step_reports_the_shards_that_rank_0_never_saw(volume):
    first, other = mount_ranks(volume, 2)
    save(first, 1, 0)
    save(other, 1, 1)
    commit(other)
    (first / "tmp-1").rename(first / "step-1")
    assert commit(first) == ()
    shutil.rmtree(first / "step-1")
    conflicts = commit(first)
    assert conflicts and paths(listed(volume)) == paths(conflicts)
    kept = [volume.published(), *(volume.published(conflict.losing_version) for conflict in conflicts if conflict.losing_version)]
    assert any(files.get("step-1/shard-1") == b"step 1 of rank 1" for files in kept)


def test_a_stale_mount_leaves_what_another_host_has_set_aside(volume):
    volume.put({"model": b"good", "best/weights": b"best"})
    careful, stale = mount_ranks(volume, 2)
    (careful / "model").rename(careful / "model.bak")
    (careful / "best").rename(careful / "archive")
    commit(careful)
    (stale / "model").write_bytes(b"experiment")
    shutil.rmtree(stale / "best")
    conflicts = commit(stale)
    assert volume.published() == {"model": b"experiment", "model.bak": b"good", "archive/weights": b"best"}
    assert {path.partition("/")[0] for path in paths(conflicts)} == {"model", "best"}
    assert paths(listed(volume)) == paths(conflicts)


def test_a_rewrite_with_the_same_bytes_wins_and_a_touch_does_not(volume):
    volume.put({"latest": b"a", "touched": b"a"})
    first, second = mount_ranks(volume, 2)
    for name in ("latest", "touched"):
        (first / name).write_bytes(b"b")
    commit(first)
    (second / "latest").write_bytes(b"a")
    (second / "touched").touch()
    assert paths(commit(second)) == ["latest", "touched"]
    assert volume.published() == {"latest": b"a", "touched": b"b"}


def write_partition(directory, worker, **options):
    """Replaces the files of a directory, as a job that overwrites a partition does."""
    table = pa.table({"worker": [worker] * ROWS})
    name = f"{worker}-{{i}}.parquet"
    ds.write_dataset(table, str(directory), format="parquet", basename_template=name, existing_data_behavior="delete_matching", **options)


def rows(table, **options):
    return sorted(ds.dataset(str(table), partitioning="hive", **options).to_table()["worker"].to_pylist())


@pytest.mark.parametrize("commits_first", [False, True])
def test_a_task_and_its_retry_publish_one_partition(volume, commits_first):
    volume.put({"table/_SUCCESS": b""})
    task, retry = mount_ranks(volume, 2)
    receipts = {}
    for worker, point in {"task": task, "retry": retry}.items():
        write_partition(point / f"table/_{worker}", worker)
        if commits_first:
            commit(point)
        (point / f"table/_{worker}").rename(point / "table/day=1")
        receipts[worker] = atoll.VolumeMount(point).commit()
    reload(task)
    assert rows(task / "table") == ["retry"] * ROWS
    loser = f".day=1.conflict-v{receipts['retry'].version - 1}"
    assert set(files_in(task / "table")) == {"_SUCCESS", "day=1/retry-0.parquet", f"{loser}/task-0.parquet"}
    assert len(receipts["retry"].conflicts) == 1 and paths(listed(volume)) == paths(receipts["retry"].conflicts)


def test_workers_overwrite_a_partition_in_turns(volume):
    workers = mount_ranks(volume, 2)
    for turn, worker in enumerate([*workers, workers[0]]):
        reload(worker)
        write_partition(worker / "table/day=1", f"turn{turn}")
        assert commit(worker) == ()
    reload(workers[1])
    assert rows(workers[1] / "table") == ["turn2"] * ROWS

    # Without a reload, both remove the same file, and neither removes the other's.
    write_partition(workers[0] / "table/day=1", "turn3")
    assert commit(workers[0]) == ()
    write_partition(workers[1] / "table/day=1", "turn4")
    assert paths(commit(workers[1])) == ["table/day=1", "table/day=1/turn2-0.parquet"]
    write_partition(workers[0] / "table/day=1", "turn5")
    assert paths(commit(workers[0])) == ["table/day=1"]
    assert [conflict.losing_version for conflict in listed(volume)] == [None, None]


def test_workers_overwrite_a_partition_through_the_sdk(volume):
    workers = [fsspec.filesystem("atoll", data_dir=volume.cluster.directory, region=region) for region in (HOME, LOCAL)]
    for turn in range(3):
        write_partition(f"{volume.name}/table/day=1", f"turn{turn}", filesystem=workers[turn % 2])
        assert rows(f"{volume.name}/table", filesystem=workers[1 - turn % 2]) == [f"turn{turn}"] * ROWS
    assert listed(volume) == []
