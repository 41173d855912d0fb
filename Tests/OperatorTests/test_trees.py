"""`put` and `get` of directory trees: batches, and uploads that skip what is unchanged."""

import os
import random
import shutil
import stat

import pytest

from deployments import Deployment
from test_monitoring import Scrape

KINDS = ["volume", "nfs"]
OLD = 1_000_000_000_123_456_789


@pytest.fixture(scope="module")
def single(tmp_path_factory, isolated_environment):
    deployment = Deployment(tmp_path_factory.mktemp("trees"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


def operations(deployment):
    return Scrape(deployment, deployment.nodes[0]).sum("atoll_operations_total")


def replacing(kind):
    return ["--force"] if kind == "volume" else []


def described(root):
    """Everything that `put` and `get` preserve, by relative path."""
    found = {}
    for path in root.rglob("*"):
        status = path.lstat()
        if path.is_symlink():
            content = os.readlink(path)
        else:
            content = (path.is_file() and path.read_bytes(), {name: os.getxattr(path, name) for name in user_attributes(path)})
        found[str(path.relative_to(root))] = (stat.filemode(status.st_mode), status.st_mtime_ns, content)
    return found


def user_attributes(path):
    return [name for name in os.listxattr(path) if name.startswith("user.")]


def fetched(deployment, kind, name, target):
    shutil.rmtree(target, ignore_errors=True)
    deployment.cli(kind, "get", name, "/tree", target)
    return described(target)


def flip_last_byte(path):
    """Keeps the size and the time."""
    status, content = path.stat(), path.read_bytes()
    path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))


@pytest.fixture
def mixed(tmp_path):
    """Eight files and links of every kind that takes its own way."""
    root = tmp_path / "tree"
    (root / "sub/hollow").mkdir(parents=True)
    for name, size in {"empty": 0, "tiny": 10, "sub/small": 5_000, "sub/limit": 65_536, "sub/large": 300_000}.items():
        (root / name).write_bytes(random.Random(size).randbytes(size))
    (root / "zeros").write_bytes(b"x" + bytes(9_000))
    with open(root / "sparse", "wb") as file:
        file.seek(1 << 20)
        file.write(b"late" * 2_000)
    (root / "sub/link").symlink_to("small")
    (root / "tiny").chmod(0o600)
    (root / "sub").chmod(0o750)
    for path in root.rglob("*"):
        os.utime(path, ns=(OLD, OLD), follow_symlinks=False)
    return root


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long
def test_small_files_share_requests(single, kind, tmp_path):
    """There are more files than one batch holds."""
    name, root = f"many-{kind}", tmp_path / "tree"
    for number in range(1_100):
        (root / f"d{number % 2}").mkdir(parents=True, exist_ok=True)
        (root / f"d{number % 2}/f{number}").write_text(f"file {number}")
    single.cli(kind, "create", name)
    before = operations(single)
    single.cli(kind, "put", name, root, "/tree")
    assert fetched(single, kind, name, tmp_path / "copy") == described(root)
    assert operations(single) - before < 60


@pytest.mark.parametrize("kind", KINDS)
def test_a_second_upload_sends_what_differs_in_content(single, kind, mixed, tmp_path):
    name = f"again-{kind}"
    single.cli(kind, "create", name)

    def put():
        return single.json(kind, "put", *replacing(kind), name, mixed, "/tree")

    first, second = put(), put()
    assert (first["unchanged_files"], second["unchanged_files"]) == (0, 8)
    if kind == "volume":
        assert (second["version"], second["changes"]) == (first["version"], 0)
    else:
        assert (second["files"], second["bytes"]) == (0, 0)

    for changed in ("sub/small", "sub/large"):
        flip_last_byte(mixed / changed)
    with open(mixed / "sparse", "r+b") as file:
        file.seek(500_000)
        file.write(b"in the hole")
    (mixed / "sub/link").unlink()
    (mixed / "sub/link").symlink_to("large")
    (mixed / "tiny").chmod(0o640)
    os.utime(mixed / "zeros", ns=(OLD, OLD + 1))
    os.utime(mixed / "sub", ns=(OLD, OLD))
    assert put()["unchanged_files"] == 4
    assert fetched(single, kind, name, tmp_path / "copy") == described(mixed)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long(kind="nfs")
def test_extended_attributes_are_part_of_the_comparison(single, kind, tmp_path):
    name, root = f"attributes-{kind}", tmp_path / "tree"
    (root / "d").mkdir(parents=True)
    for file in ("d/kept", "d/dropped", "d/plain"):
        (root / file).write_text(file)
    try:
        for path in ("d", "d/kept", "d/dropped"):
            os.setxattr(root / path, "user.note", path.encode())
    except OSError:
        pytest.skip("the temporary directory supports no extended attributes")
    single.cli(kind, "create", name)
    single.cli(kind, "put", name, root, "/tree")
    os.removexattr(root / "d/dropped", "user.note")
    assert single.json(kind, "put", *replacing(kind), name, root, "/tree")["unchanged_files"] == 2
    assert fetched(single, kind, name, tmp_path / "copy") == described(root)


@pytest.mark.parametrize("kind", KINDS)
def test_a_failure_inside_a_batch_names_its_file(single, kind, tmp_path):
    name, root, obstacle = f"failure-{kind}", tmp_path / "tree", tmp_path / "obstacle"
    root.mkdir()
    for file in "abc":
        (root / file).write_text(file)
    (obstacle / "b").mkdir(parents=True)
    single.cli(kind, "create", name)
    single.cli(kind, "put", name, obstacle, "/tree")
    failed = single.cli(kind, "put", *replacing(kind), name, root, "/tree", check=False)
    assert failed.returncode == 1 and f"{kind}/{name}:/tree/b: it is a directory" in failed.stderr
    assert sorted(fetched(single, kind, name, tmp_path / "copy")) == (["b"] if kind == "volume" else ["a", "b"])


def test_nothing_is_replaced_without_force(single, tmp_path):
    root, target = tmp_path / "tree", tmp_path / "target"
    (root / "sub").mkdir(parents=True)
    for file in ("sub/b", "sub/c"):
        (root / file).write_text("first")
    single.cli("volume", "create", "guarded")
    single.cli("volume", "put", "guarded", root, "/")
    (root / "a").write_text("new")
    refused = single.cli("volume", "put", "guarded", root, "/", check=False)
    assert refused.returncode == 2 and "volume/guarded:/sub/b: it exists" in refused.stderr

    (target / "sub").mkdir(parents=True)
    (target / "sub/c").write_text("mine")
    refused = single.cli("volume", "get", "guarded", "/", target, check=False)
    assert refused.returncode == 2 and "sub/c: it exists" in refused.stderr
    assert sorted(described(target)) == ["sub", "sub/c"]
    single.cli("volume", "get", "--force", "guarded", "/", target)
    assert (sorted(described(target)), (target / "sub/c").read_text()) == (["sub", "sub/b", "sub/c"], "first")


def test_a_backup_reads_small_files_together(single, tmp_path):
    root = tmp_path / "tree"
    root.mkdir()
    for number in range(100):
        (root / f"f{number}").write_text(f"file {number}")
    single.cli("volume", "create", "saved")
    single.cli("volume", "put", "saved", root, "/tree")
    before = operations(single)
    single.cli("backup", tmp_path / "backups", "saved")
    assert operations(single) - before < 60
