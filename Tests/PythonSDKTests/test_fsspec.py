"""The guarantees of the fsspec file system beyond fsspec's own suite."""

import errno
import gzip
import os
import pickle
import random
import threading
import tracemalloc
from concurrent.futures import ThreadPoolExecutor

import fsspec
import pandas as pd
import pyarrow as pa
import pyarrow.dataset as ds
import pytest

import atoll
from atoll._api import files as files_api
from atoll._api.transport import Request, Transport
from atoll.fsspec import AtollFileSystem
from clusters import REGIONS, running_cluster
from tiers import count

pytestmark = pytest.mark.one_node

CONTENT = random.Random(1).randbytes(300_000)


@pytest.fixture
def fs(cluster):
    return fsspec.filesystem("atoll")


@pytest.fixture(scope="module")
def handles(cluster):
    kinds = {"volume": atoll.Volume, "nfs": atoll.NetworkFileSystem}
    yield {kind: cls.from_name(f"fsspec-{kind}", create_if_missing=True).hydrate() for kind, cls in kinds.items()}
    for kind, cls in kinds.items():
        cls.objects.delete(f"fsspec-{kind}")


@pytest.fixture(params=["volume", "nfs"])
def root(request, handles, name):
    return f"{handles[request.param].name}/{name}"


@pytest.fixture
def volume_root(handles, name):
    return f"fsspec-volume/{name}"


@pytest.fixture
def requests(monkeypatch):
    """The requests that were sent, in order."""
    sent, stream = [], Transport.stream

    def record(self, node, request, *rest, **options):
        sent.append(request)
        return stream(self, node, request, *rest, **options)

    monkeypatch.setattr(Transport, "stream", record)
    return sent


def operations(requests):
    return [request.json["op"] for request in requests if "op" in (request.json or {})]


def make_link(fs, path, target):
    location = fs._locate(path)
    body = {"op": "symlink", "path": location.path, "target": target}

    def link(session):
        request = Request("POST", f"/sessions/{session.id}/operations", "make a link", json=body, headers=session.headers)
        session.transport.send(session.address, request)

    location.files.change(link)


def test_ranges(fs, root):
    fs.pipe({f"{root}/file": b"0123456789", f"{root}/empty": b""})
    for start, end in [(None, None), (2, 5), (-3, None), (None, -3), (-30, 2), (5, 5), (7, 2), (0, 0), (8, 99), (10, None), (50, 60)]:
        assert fs.cat_file(f"{root}/file", start, end) == b"0123456789"[start:end]
    assert fs.cat_file(f"{root}/empty", -1) == fs.head(f"{root}/empty") == b""


def test_a_read_fetches_only_its_range(fs, root, requests):
    fs.pipe(f"{root}/file", CONTENT)
    with fs.open(f"{root}/file", cache_type="none") as file:
        requests.clear()
        file.seek(200_000)
        assert file.read(10) == CONTENT[200_000:200_010]
    assert requests[0].headers["range"] == "bytes=200000-200009"


def test_a_reader_and_its_pickled_copy_never_see_new_content(fs, root):
    fs.pipe(f"{root}/file", CONTENT)
    file = fs.open(f"{root}/file", cache_type="none")
    file.seek(100_000)
    pickled = pickle.dumps(file)
    fs.pipe(f"{root}/other", b"an unrelated change")
    assert pickle.loads(pickled).read(5) == CONTENT[100_000:100_005]
    key = fs.ukey(f"{root}/file")
    fs.pipe(f"{root}/file", CONTENT[::-1])
    assert fs.ukey(f"{root}/file") != key
    for reader in (file, pickle.loads(pickled)):
        with pytest.raises(OSError) as raised:
            reader.read(5)
        assert raised.value.errno == errno.ESTALE


def test_a_change_in_place_during_a_download_is_detected(fs, handles, name):
    path = f"fsspec-nfs/{name}"
    fs.pipe(path, CONTENT * 5)

    class Sink:
        is_changed = False

        def write(self, block):
            if not self.is_changed:
                self.is_changed = True
                fs._locate(path).perform("zero_range", offset=1_400_000, length=100)

    with pytest.raises(OSError) as raised:
        fs.get_file(path, outfile=Sink())
    assert raised.value.errno == errno.ESTALE


@pytest.mark.long(root="nfs")
def test_a_file_appears_at_close_and_needs_bounded_memory(fs, root):
    block = bytes(1 << 20)
    tracemalloc.start()
    try:
        with fs.open(f"{root}/big", "wb") as file:
            for _ in range(24):
                file.write(block)
            file.flush()
            assert not fs.exists(f"{root}/big")
        assert tracemalloc.get_traced_memory()[1] < 12 << 20
    finally:
        tracemalloc.stop()
    assert fs.size(f"{root}/big") == 24 << 20


@pytest.mark.parametrize("mode, compression", [("wb", None), ("w", None), ("wb", "gzip"), ("w", "gzip")])
@pytest.mark.parametrize("is_url", [False, True])
def test_a_failing_block_stores_nothing(fs, volume_root, mode, compression, is_url):
    path, data = f"{volume_root}/file", b"old" if "b" in mode else "old"

    def opened():
        return fsspec.open(f"atoll://{path}", mode, compression) if is_url else fs.open(path, mode, compression=compression)

    with opened() as file:
        file.write(data)
    with pytest.raises(KeyError), opened() as file:
        file.write(data * 2)
        raise KeyError
    assert (gzip.decompress if compression else bytes)(fs.cat(path)) == b"old"


def test_files_are_stored_while_another_exception_is_handled(fs, volume_root):
    class Reporter:
        def __enter__(self):
            pass

        def __exit__(self, *details):
            fs.write_text(f"{volume_root}/report", "failed")

    log = fs.open(f"{volume_root}/log", "w")
    log.write("so far")
    try:
        with Reporter():
            raise KeyError
    except KeyError:
        log.close()
    assert fs.cat(f"{volume_root}/*") == {f"{volume_root}/log": b"so far", f"{volume_root}/report": b"failed"}


def test_transactions_defer_writes(fs, volume_root):
    with pytest.raises(KeyError), fs.transaction:
        fs.pipe(f"{volume_root}/dropped", b"1")
        raise KeyError
    with fs.transaction:
        fs.write_text(f"{volume_root}/kept", "2")
        assert not fs.exists(f"{volume_root}/kept")
    assert fs.cat(f"{volume_root}/*") == {f"{volume_root}/kept": b"2"}


def test_one_of_several_exclusive_writers_wins(fs, root):
    files = [fs.open(f"{root}/file", "xb") for _ in range(6)]
    barrier = threading.Barrier(len(files), timeout=60)

    def finish(index):
        files[index].write(b"%d" % index)
        barrier.wait()
        try:
            files[index].close()
        except FileExistsError:
            return None
        return b"%d" % index

    with ThreadPoolExecutor(len(files)) as pool:
        winners = [content for content in pool.map(finish, range(len(files))) if content]
    assert winners == [fs.cat(f"{root}/file")]


@pytest.mark.parametrize("options", [{}, {"compression": "gzip"}, {"encoding": "utf-8-sig"}], ids=str)
def test_append(fs, root, options):
    path = f"{root}/new/log"
    for text in ("one", "", "two"):
        with fs.open(path, "a", **options) as file:
            file.write(text)
    with pytest.raises(KeyError), fsspec.open(f"atoll://{path}", "a", **options) as file:
        file.write("failed")
        raise KeyError
    assert fs.read_text(path, **options) == "onetwo"


def test_an_append_sends_only_its_bytes_and_keeps_the_file(fs, root, requests):
    path = f"{root}/log"
    fs.pipe(path, CONTENT)
    inode = fs.info(path)["ino"]
    requests.clear()
    with fs.open(path, "ab") as file:
        assert file.tell() == len(CONTENT)
        file.write(CONTENT * 4)
    assert sum(int(request.headers.get("content-length", 0)) for request in requests) == 4 * len(CONTENT)
    assert (fs.cat(path), fs.info(path)["ino"]) == (CONTENT * 5, inode)


def in_each_region(action, rounds):
    """Runs `action(fs, round)` on one thread for each region. The threads start each round together."""
    barrier = threading.Barrier(len(REGIONS), timeout=60)

    def run(region):
        fs = AtollFileSystem(region=region, skip_instance_cache=True)
        try:
            for number in range(rounds):
                barrier.wait()
                action(fs, number)
        except OSError:
            barrier.abort()
            raise

    with ThreadPoolExecutor(len(REGIONS)) as pool:
        assert [future.exception() for future in [pool.submit(run, region) for region in REGIONS]] == [None] * len(REGIONS)


@pytest.mark.parametrize("kind", [atoll.Volume, atoll.NetworkFileSystem])
@pytest.mark.long
def test_concurrent_appends_all_arrive_even_if_they_are_identical(regional, kind):
    def append(fs, number):
        with fs.open(f"{handle.object_id}/{number // 2}/log", "ab") as file:
            file.write(b"%d" % (number % 2))

    with kind.ephemeral() as handle:
        files = count(quick=2, long=30)
        in_each_region(append, 2 * files)
        assert [b"".join(handle.read_file(f"{number}/log")) for number in range(files)] == [b"000111"] * files


@pytest.mark.parametrize("kind", [atoll.Volume, atoll.NetworkFileSystem])
def test_concurrent_makedirs(regional, kind):
    def write(fs, number):
        fs.makedirs(f"{handle.object_id}/{number}/a/b", exist_ok=True)
        fs.pipe(f"{handle.object_id}/{number}/a/b/{threading.get_ident()}", b"")

    with kind.ephemeral() as handle:
        rounds = count(quick=4, long=40)
        in_each_region(write, rounds)
        assert len(AtollFileSystem().find(handle.object_id)) == rounds * len(REGIONS)


def test_a_call_by_name_does_not_query_the_catalogs_leader(fs, volume_root, requests):
    fs.exists(volume_root)
    assert [request.query["fresh"] for request in requests if request.url == "/filesystems"] == [False]


@pytest.mark.long
def test_a_lagging_region_follows_a_rename_and_a_deletion_at_once(tmp_path):
    with running_cluster(tmp_path / "cluster") as cluster:
        atoll.Volume.objects.create("old", client=cluster.client())
        leader = cluster.client()._transport.call(Request("GET", "/cluster", "find the leader"))["catalog"]["leader"]
        (home,) = [node["region"] for node in cluster.nodes if node["id"] == leader]
        near, lagging = [region for region in REGIONS if region != home]
        client, far = cluster.client(region=home), AtollFileSystem(data_dir=cluster.directory, region=lagging)
        record = far._locate("old").files.record
        for region in (home, near):
            cluster.cli("fault", "slow", region, lagging, "--rtt", "300")
        atoll.Volume.rename("old", "new", client=client)
        assert not far.exists("old")
        assert far._locate("new").files.record.id == record.id
        atoll.Volume.objects.delete("new", client=client)
        assert atoll.NetworkFileSystem.create_deployed("new", client=client) == far._locate("new").files.record.id


def test_errors(fs, root):
    file, folder, missing = f"{root}/dir/file", f"{root}/dir", f"{root}/missing"
    fs.pipe(file, b"1")
    for number, call in [
        (errno.ENOENT, lambda: fs.open(missing)),
        (errno.ENOENT, lambda: fs.ls(missing)),
        (errno.ENOENT, lambda: fs.rm(missing, recursive=True)),
        (errno.ENOENT, lambda: fs.mv(missing, file)),
        (errno.ENOENT, lambda: fs.cp(missing, file)),
        (errno.ENOENT, lambda: fs.mkdir(f"{missing}/child", create_parents=False)),
        (errno.ENOENT, lambda: fs.pipe("no-such-file-system/file", b"")),
        (errno.EISDIR, lambda: fs.open(folder)),
        (errno.EISDIR, lambda: fs.open(folder, "wb")),
        (errno.EISDIR, lambda: fs.pipe(folder, b"")),
        (errno.EISDIR, lambda: fs.rm(folder)),
        (errno.EISDIR, lambda: fs.cp_file(file, root)),
        (errno.ENOTDIR, lambda: fs.pipe(f"{file}/child", b"")),
        (errno.ENOTDIR, lambda: fs.rmdir(file)),
        (errno.ENOTEMPTY, lambda: fs.rmdir(folder)),
        (errno.EEXIST, lambda: fs.mkdir(folder)),
        (errno.EEXIST, lambda: fs.makedirs(file, exist_ok=True)),
        (errno.EINVAL, lambda: fs.cat(f"{root}/../file")),
        (errno.EINVAL, lambda: fs.mv(folder, f"{folder}/inner", recursive=True)),
        (errno.EINVAL, lambda: fs.rm(root.partition("/")[0], recursive=True)),
    ]:
        with pytest.raises(OSError) as raised:
            call()
        assert (raised.value.errno, type(raised.value)) == (number, type(OSError(number, "")))
    with pytest.raises(NotImplementedError, match="use a mount"):
        fs.open(file, "r+b")
    assert fs.find(root, withdirs=True) == [root, folder, file]


def test_bad_options_are_not_mistaken_for_missing_files(cluster, volume_root):
    with pytest.raises(TypeError, match="verison"):
        AtollFileSystem(verison=1)
    with pytest.raises(PermissionError):
        AtollFileSystem(cluster.nodes[0]["endpoints"]["http"], "wrong").exists(volume_root)


def test_tree_operations_run_on_the_server(fs, root, requests):
    fs.pipe({f"{root}/a/1": b"1", f"{root}/a/sub/2": b"2"})
    requests.clear()
    fs.copy(f"{root}/a", f"{root}/a-copy", recursive=True)
    fs.mv(f"{root}/a-copy", f"{root}/new/b", recursive=True)
    fs.rm(f"{root}/a", recursive=True)
    assert [op for op in operations(requests) if op in ("copy", "rename", "remove")] == ["copy", "rename", "remove"]
    assert not [request for request in requests if "/files/" in request.url]
    requests.clear()
    assert fs.find(root) == [f"{root}/new/b/1", f"{root}/new/b/sub/2"]
    assert len([request for request in requests if "/tree/" in request.url]) == 1


def test_copying_several_files_is_one_commit(fs, volume_root, requests):
    fs.pipe({f"{volume_root}/{path}": b"1" for path in ("a/1", "a/2", "blocked/2/file")})
    with pytest.raises(IsADirectoryError):
        fs.copy(f"{volume_root}/a/*", f"{volume_root}/blocked/")
    assert not fs.exists(f"{volume_root}/blocked/1")
    fs.copy(f"{volume_root}/a/*", f"{volume_root}/b/")
    assert operations(requests).count("commit") == 1
    assert fs.find(f"{volume_root}/b") == [f"{volume_root}/b/1", f"{volume_root}/b/2"]


def test_find_reads_every_page(fs, volume_root, monkeypatch):
    levels = count(quick=4, long=10)
    monkeypatch.setattr(files_api, "_PAGE", count(quick=10, long=files_api._PAGE))
    fs.pipe(f"{volume_root}/0/file", b"1")
    for level in range(levels):
        for half in "ab":
            fs.copy(f"{volume_root}/{level}", f"{volume_root}/{level + 1}/{half}", recursive=True)
    assert fs.du(f"{volume_root}/{levels}") == len(fs.find(f"{volume_root}/{levels}")) == 2**levels


def test_moves(fs, root, handles):
    fs.pipe({f"{root}/{path}": path.encode() for path in ("1.txt", "2.txt", "x/3", "y/3")})
    fs.mv(f"{root}/*.txt", f"{root}/texts")
    fs.mv(f"{root}/texts/1.txt", f"{root}/x")
    fs.mv(f"{root}/x", f"atoll://{root}/x", recursive=True)
    with pytest.raises(FileExistsError):
        fs.mv([f"{root}/x/3", f"{root}/y/3"], f"{root}/texts")
    fs.mv(f"{root}/x/3", f"{root}/y/3")
    expected = {"texts/2.txt": b"2.txt", "x/1.txt": b"1.txt", "y/3": b"x/3"}
    other = next(handle.name for handle in handles.values() if not root.startswith(handle.name)) + "/" + root.partition("/")[2]
    fs.mv(root, other, recursive=True)
    assert fs.cat(fs.find(other)) == {f"{other}/{path}": content for path, content in expected.items()}
    assert not fs.exists(root)


def test_links_and_unusual_names(fs, root):
    file = f"{root}/a b#?%41é"
    fs.pipe_file(file, b"123")
    for link, target in {"to-file": "a b#?%41é", "to-dir": ".", "dangling": "missing", "loop": "loop"}.items():
        make_link(fs, f"{root}/{link}", target)
    listed = {entry["name"].removeprefix(f"{root}/"): entry["type"] for entry in fs.ls(root)}
    assert listed == {"a b#?%41é": "file", "to-file": "file", "to-dir": "link", "dangling": "link", "loop": "link"}
    fs.rm([f"{root}/{link}" for link in ("to-file", "to-dir", "dangling", "loop")])
    before = fs.modified(file)
    fs.touch(file, truncate=False)
    assert fs.modified(file) != before
    assert (fs.find(root), fs.cat_file(file)) == ([file], b"123")


def test_the_top_level_lists_file_systems(fs, handles, volume_root):
    fs.pipe(f"{volume_root}/file", b"1")
    kinds = {entry["name"]: entry["kind"] for entry in fs.ls("")}
    assert (kinds["fsspec-volume"], kinds["fsspec-nfs"]) == ("volume", "nfs")
    assert fs.glob("atoll://fsspec-*") == ["fsspec-nfs", "fsspec-volume"]
    assert fs.cat(f"{volume_root}/file".replace("fsspec-volume", handles["volume"].object_id)) == b"1"


def test_a_past_version_is_read_only(fs, handles, volume_root):
    fs.pipe(f"{volume_root}/file", b"old")
    past = AtollFileSystem(version=max(version.version for version in handles["volume"].history()))
    fs.pipe({f"{volume_root}/file": b"new", f"{volume_root}/later": b""})
    assert past.cat(f"{volume_root}/*") == {f"{volume_root}/file": b"old"}
    with pytest.raises(PermissionError):
        past.open(f"{volume_root}/file", "wb")
    with pytest.raises(PermissionError):
        past.rm(f"{volume_root}/file")
    with pytest.raises(FileNotFoundError, match="no such snapshot"):
        past.ls("fsspec-nfs")


def test_an_instance_follows_a_name_and_an_open_file_does_not(fs, name):
    atoll.Volume.objects.create(name)
    fs.pipe(f"{name}/file", CONTENT)
    reader, writer = fs.open(f"{name}/file"), fs.open(f"{name}/late", "wb")
    id = atoll.Volume.from_name(name).hydrate().object_id
    assert fs.exists(id)
    atoll.Volume.objects.delete(name)
    assert not fs.exists(name)
    assert not fs.exists(id)
    atoll.NetworkFileSystem.objects.create(name)
    fs.pipe(f"{name}/file", CONTENT)
    for call in (reader.read, pickle.loads(pickle.dumps(reader)).read, writer.close):
        with pytest.raises(FileNotFoundError):
            call()
    assert fs.ls(name, detail=False) == [f"{name}/file"]
    atoll.NetworkFileSystem.objects.delete(name)


def test_environments_are_separate(regional, name):
    fs = AtollFileSystem(skip_instance_cache=True)
    regional.cli("environment", "create", name)
    atoll.Volume.objects.create(name, environment_name=name)
    assert AtollFileSystem(environment=name, region="eu-west-1").ls("", detail=False) == [name]
    assert not fs.exists(name)
    atoll.Volume.objects.delete(name, environment_name=name)


@pytest.mark.long
def test_another_process_reads_a_pickled_file(cluster, volume_root, tmp_path):
    fs = AtollFileSystem(data_dir=os.path.relpath(cluster.directory))
    fs.pipe(f"{volume_root}/file", b"one two")
    with fs.open(f"{volume_root}/file") as file:
        file.seek(4)
        (tmp_path / "pickle").write_bytes(pickle.dumps(file))
    program = f"import os, pickle; os.chdir({str(tmp_path)!r}); print(pickle.load(open('pickle', 'rb')).read())"
    result = cluster.python("-c", program)
    assert result.stdout == "b'two'\n", result.stderr


@pytest.mark.parametrize("file", ["frame.csv", "frame.csv.gz", "frame.parquet"])
@pytest.mark.long(root="nfs")
def test_pandas(root, file):
    frame, url = pd.DataFrame({"number": range(20_000), "text": ["a", "b"] * 10_000}), f"atoll://{root}/{file}"
    write, read = (frame.to_parquet, pd.read_parquet) if file.endswith("parquet") else (frame.to_csv, pd.read_csv)
    write(url, index=False)
    pd.testing.assert_frame_equal(read(url), frame)


def test_pandas_stores_no_partial_csv(fs, volume_root):
    class Unprintable:
        def __str__(self):
            raise KeyError

    with pytest.raises(KeyError):
        pd.DataFrame({"value": ["fine", Unprintable()]}).to_csv(f"atoll://{volume_root}/frame.csv", chunksize=1)
    assert not fs.exists(f"{volume_root}/frame.csv")


@pytest.mark.long(root="nfs")
def test_pyarrow_partitioned_dataset(fs, root):
    options = {"filesystem": fs, "format": "parquet", "partitioning": ["year"], "partitioning_flavor": "hive"}
    ds.write_dataset(pa.table({"year": [2024, 2025, 2025], "value": [1, 2, 3]}), root, **options)
    ds.write_dataset(pa.table({"year": [2024], "value": [4]}), root, existing_data_behavior="delete_matching", **options)
    dataset = ds.dataset(root, filesystem=fs, partitioning="hive")
    assert dataset.files == [f"{root}/year=2024/part-0.parquet", f"{root}/year=2025/part-0.parquet"]
    assert dataset.to_table(filter=ds.field("year") == 2025)["value"].to_pylist() == [2, 3]
    assert sorted(pd.read_parquet(f"atoll://{root}")["value"]) == [2, 3, 4]
