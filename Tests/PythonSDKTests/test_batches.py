"""Uploads of many files: small ones share requests, and unchanged ones are skipped."""

import os

import pytest

import atoll
from atoll._api import batches
from atoll._api.transport import Transport
from storage import ProgressLog, contents, put

pytestmark = pytest.mark.one_node

pytest_plugins = ["storage"]


@pytest.fixture
def uploads(monkeypatch):
    """Records each request that carries content, as "batch" or "PUT"."""
    sent, send = [], Transport.send

    def recording(self, node, request, content=None):
        result = send(self, node, request, content)
        if content is not None:
            sent.append(request.query.get("op", request.method))
        return result

    monkeypatch.setattr(Transport, "send", recording)
    return sent


@pytest.fixture
def tree(tmp_path):
    files = {"empty": b"", "d/large": os.urandom(100_000), **{f"d/{number}": b"file %d" % number for number in range(5)}}
    (tmp_path / "d").mkdir()
    for path, content in files.items():
        (tmp_path / path).write_bytes(content)
    return files


def upload(handle, directory, **options):
    if isinstance(handle, atoll.NetworkFileSystem):
        return handle.add_local_dir(directory, "/", **options)
    with handle.batch_upload(force=True, **options) as batch:
        batch.put_directory(directory, "/")
    return batch


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_only_changed_content_is_sent_again(kind, request, tree, tmp_path, uploads, monkeypatch):
    handle = request.getfixturevalue(kind)
    monkeypatch.setattr(batches, "_BATCH_FILES", 4)
    upload(handle, tmp_path)
    assert sorted(uploads) == ["PUT", "batch", "batch"]

    uploads.clear()
    progress = ProgressLog()
    upload(handle, tmp_path, progress_cb=progress)
    assert uploads == []
    progress.check({f"/{path}": len(content) for path, content in tree.items()})

    for path in ("d/1", "d/large"):
        status = (tmp_path / path).stat()
        tree[path] = tree[path][:-1] + bytes([tree[path][-1] ^ 1])
        (tmp_path / path).write_bytes(tree[path])
        os.utime(tmp_path / path, ns=(status.st_atime_ns, status.st_mtime_ns))
    upload(handle, tmp_path)
    assert (sorted(uploads), contents(handle)) == (["PUT", "batch"], tree)


def test_an_identical_tree_makes_no_version(volume, tree, tmp_path, monkeypatch):
    first = upload(volume, tmp_path)
    # A listing that is cut short leads to single lookups.
    monkeypatch.setattr(batches, "_LISTING_SLACK", -4)
    second = upload(volume, tmp_path)
    assert (first.unchanged_files, second.unchanged_files) == (0, len(tree))
    assert (second.receipt.version, second.receipt.changes) == (first.receipt.version, 0)

    for path in ("d/1", "d/large"):
        (tmp_path / path).chmod(0o700)
    assert upload(volume, tmp_path).unchanged_files == len(tree)
    assert [volume._files().stat(path)["permissions"] for path in ("/d/1", "/d/large")] == [0o700, 0o700]


def test_a_failure_inside_a_batch_names_its_file(volume):
    put(volume, {"b/inside": b"1"})
    with pytest.raises(IsADirectoryError, match="'/b'"):
        put(volume, {"a": b"a", "b": b"b", "c": b"c"})
    assert contents(volume) == {"b/inside": b"1"}


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_a_directory_is_not_uploaded_through_a_stored_link(request, kind, cluster, tmp_path):
    handle = request.getfixturevalue(kind)
    (tmp_path / "runs/1").mkdir(parents=True)
    (tmp_path / "runs/1/weights").write_bytes(b"first")
    (tmp_path / "runs/latest").symlink_to("1")
    cluster.cli(kind, "put", handle.object_id, tmp_path, "/")
    (tmp_path / "runs/latest").unlink()
    (tmp_path / "runs/latest/deep").mkdir(parents=True)
    for name in ("weights", "deep/more"):
        (tmp_path / "runs/latest" / name).write_bytes(b"second")
    with pytest.raises(NotADirectoryError, match=r"symbolic link.*/runs/latest"):
        upload(handle, tmp_path)
    assert b"".join(handle.read_file("/runs/1/weights")) == b"first"
    handle.remove_file("/runs/latest")
    upload(handle, tmp_path)
    assert [b"".join(handle.read_file(f"/runs/{name}/weights")) for name in ("1", "latest")] == [b"first", b"second"]
