"""A volume's regions, warming, and imports from a bucket."""

import os
from pathlib import Path

import pytest

import atoll
from atoll.exception import ExecutionError, InvalidError, NotFoundError, PermissionDeniedError, TimeoutError
from clusters import REGIONS
from storage import ProgressLog, contents, put, read

pytest_plugins = ["storage"]

# The default client is in Virginia.
VIRGINIA, IRELAND, TOKYO = REGIONS


@pytest.fixture
def irish(cluster, name):
    return atoll.Volume.from_name(name, create_if_missing=True, replicate_to=IRELAND, client=cluster.client(region=IRELAND)).hydrate()


def test_a_client_elsewhere_manages_but_cannot_read(cluster, name):
    outside = atoll.Volume.from_name(name, create_if_missing=True, replicate_to=[IRELAND], client=cluster.client(region=VIRGINIA))
    assert outside.regions() == atoll.VolumeRegions((IRELAND,), (), IRELAND, False, {IRELAND: atoll.RegionInfo("replicated", 1, 1, None)})
    for call in (lambda: outside.listdir("/"), lambda: put(outside, {"a": b"1"}), outside.warm):
        with pytest.raises(PermissionDeniedError, match=f"restricted to {IRELAND}"):
            call()
    assert outside.clone(f"{name}-same").regions().replicate_to == (IRELAND,)
    with pytest.raises(PermissionDeniedError, match=f"restricted to {IRELAND}"):
        outside.clone(f"{name}-wider", on_demand=TOKYO)
    with pytest.raises(InvalidError, match=f"exists but has .*{IRELAND}"):
        atoll.Volume.from_name(name, create_if_missing=True, replicate_to=TOKYO).hydrate()


def test_invalid_regions_create_nothing(cluster, name):
    for stored, cached in [([], None), (3, None), ("mars", None), (TOKYO, TOKYO), ("all", REGIONS)]:
        with pytest.raises(InvalidError):
            atoll.Volume.objects.create(name, replicate_to=stored, on_demand=cached)
    with pytest.raises(NotFoundError):
        atoll.Volume.from_name(name).hydrate()


def test_failover_stays_within_the_regions(irish):
    nodes = irish._binding.connect()._transport.nodes
    nodes.failed(nodes.best())
    assert nodes.best_region() != IRELAND
    put(irish, {"a": b"1"})
    assert read(irish, "a") == b"1"


def test_workers_run_within_the_regions(irish, name, tmp_path):
    app, path = atoll.App(name), str(tmp_path / "data")

    @app.function(volumes={path: atoll.Volume.from_name(name)}, serialized=True)
    def note_region():
        Path(path, "region").write_text(os.environ["ATOLL_REGION"])

    with app.run():
        note_region.remote()
        with pytest.raises(InvalidError, match=f"restricted to {IRELAND}"):
            note_region.with_options(region=TOKYO).remote()
    assert read(irish, "region") == IRELAND.encode()


def test_warm_fills_an_on_demand_region(cluster):
    with atoll.Volume.ephemeral(on_demand=TOKYO) as volume:
        first = put(volume, {"a b/weights": os.urandom(300_000), "other": os.urandom(300_000)})
        volume.remove_file("a b", recursive=True)
        assert volume.regions().regions[TOKYO] == atoll.RegionInfo("on_demand", 0, 1, 0)
        progress = ProgressLog()
        warmed = volume.at(first).warm("a b", region=TOKYO, progress_cb=progress)
        assert (warmed.version, warmed.files, warmed.bytes) == (1, 1, 300_000)
        assert (progress.advanced, progress.is_finished) == ({"/a b": 300_000}, True)
        assert 300_000 <= volume.regions().regions[TOKYO].cached_bytes < 600_000
        with pytest.raises(FileNotFoundError):
            volume.warm("a b")


@pytest.mark.long
def test_move_to_another_region(irish, name):
    files = {"weights": os.urandom(300_000)}
    put(irish, files)
    with pytest.raises(TimeoutError, match="the move continues"):
        irish.set_regions(replicate_to=VIRGINIA, wait=True, timeout=0)
    moved = irish.set_regions(wait=True, timeout=120)
    assert (moved.home, moved.changing, list(moved.regions)) == (VIRGINIA, False, [VIRGINIA])
    assert contents(atoll.Volume.from_name(name)) == files
    with pytest.raises(PermissionDeniedError, match=f"restricted to {VIRGINIA}"):
        irish.listdir("/")


@pytest.mark.long
def test_import_copies_only_changes(cluster, volume, name, monkeypatch):
    """The bucket is another volume, behind the cluster's own S3 API."""
    for variable in [variable for variable in os.environ if variable.startswith("AWS_") or variable.lower().endswith("_proxy")]:
        monkeypatch.delenv(variable)
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://{cluster.nodes[0]['endpoints']['s3']}")
    secret = atoll.Secret.from_dict(dict(pair.split("=", 1) for pair in cluster.cli("token", "create", name, "--s3").stdout.split()))
    bucket = atoll.Volume.from_name(name, create_if_missing=True)
    put(bucket, {"set/a": b"1", "set/d/b": b"22", "other": b"3"})

    assert volume.import_bucket(f"s3://{name}/set", "in", message="-first", secret=secret) == atoll.ImportResult(1, 2, 0, 3)
    assert (contents(volume), volume.history()[0].message) == ({"in/a": b"1", "in/d/b": b"22"}, "-first")
    put(bucket, {"set/c": b"4444"})
    assert volume.import_bucket(f"s3://{name}/set", "in", secret=secret) == atoll.ImportResult(2, 1, 2, 4)
    assert volume.import_bucket(f"s3://{name}/other", secret=secret, skip_archived=True) == atoll.ImportResult(3, 1, 0, 1)
    for variable, value in secret._values().items():
        monkeypatch.setenv(variable, value)
    with pytest.raises(ExecutionError, match="no profile 'absent'"):
        volume.import_bucket(f"s3://{name}/set", secret=atoll.Secret.from_dict({"AWS_PROFILE": "absent"}))
    with pytest.raises(ExecutionError, match="not signed"):
        volume.import_bucket(f"s3://{name}/set", secret=secret, anonymous=True)
    with pytest.raises(ExecutionError, match="no objects"):
        volume.import_bucket(f"s3://{name}/missing", secret=secret)
