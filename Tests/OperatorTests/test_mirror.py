"""`put` and `get` with --delete, --exclude and --dry-run, against rsync and git."""

import os
import random
import shutil
import subprocess
import uuid

import pytest

from deployments import Deployment
from runbooks import refusal
from test_trees import described
from tiers import count

NAMES = ["a", "b", "c", "d.log", "cache", "é"]
EXCLUDES = ["*.log", "cache", "/a/b"]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="mounting and dropping capabilities need root")


@pytest.fixture(scope="module")
def single(tmp_path_factory, isolated_environment):
    deployment = Deployment(tmp_path_factory.mktemp("mirror"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


class Store:
    """A new file system, and a working directory."""

    def __init__(self, deployment, kind, directory):
        self.deployment, self.kind, self.directory, self.name = deployment, kind, directory, uuid.uuid4().hex
        deployment.cli(kind, "create", self.name)

    def __call__(self, verb, *arguments, **options):
        return self.deployment.cli(self.kind, verb, self.name, *arguments, cwd=self.directory, **options)

    def refused(self, verb, *arguments, code=2):
        return refusal(self.deployment, self.kind, verb, self.name, *arguments, code=code, cwd=self.directory)

    def command(self, verb, *arguments):
        variables = [f"ATOLL_ENDPOINT={self.deployment.nodes[0].address}", f"ATOLL_TOKEN={self.deployment.token}"]
        return ["env", *variables, os.environ["ATOLL_BINARY"], self.kind, verb, self.name, *map(str, arguments)]

    def fetch(self, path="/tree"):
        copy = self.directory / uuid.uuid4().hex
        self("get", path, copy)
        return copy

    def version(self):
        return self.deployment.json("volume", "history", self.name)["versions"][0]["version"]


@pytest.fixture(params=["volume", "nfs"])
def store(request, single, tmp_path):
    return Store(single, request.param, tmp_path)


@pytest.fixture
def volume(single, tmp_path):
    return Store(single, "volume", tmp_path)


def write(root, *names):
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name)


def files(root):
    return sorted(str(path.relative_to(root)) for path in root.rglob("*") if not path.is_dir())


def remove(path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def edit(root, rng):
    """Gives a random name a new type and content, removes it, or changes its mode."""
    directories = [root, *sorted(path for path in root.rglob("*") if path.is_dir() and not path.is_symlink())]
    path = rng.choice(directories) / rng.choice(NAMES)
    action = rng.choice(["file", "file", "file", "directory", "directory", "link", "remove", "chmod"])
    if action == "chmod":
        if path.exists() and not path.is_symlink():
            path.chmod(rng.choice([0o700, 0o750, 0o755]))
        return
    remove(path)
    if action == "file":
        path.write_bytes(rng.randbytes(rng.choice([0, 10, 10, 5_000, 70_000])))
    elif action == "directory":
        write(path, rng.choice(NAMES))
    elif action == "link":
        path.symlink_to(rng.choice([*NAMES, ".", "a/b"]))


def assert_same(actual, expected, source):
    """A directory that stays only for its excluded entries has no time in the source to take."""
    known = described(source)
    found, wanted = (
        {name: (mode, name in known and time, content) for name, (mode, time, content) in described(root).items()}
        for root in (actual, expected)
    )
    assert found == wanted


def rsync(source, target, excludes):
    """False if a directory with excluded files is in the way of a file."""
    options = ["--archive", "--checksum", "--modify-window=-1", "--delete", *(f"--exclude={pattern}" for pattern in excludes)]
    return subprocess.run(["rsync", *options, f"{source}/", target], capture_output=True, check=False).returncode == 0


@pytest.mark.parametrize("seed", range(count(quick=1, long=20)))
@pytest.mark.long
def test_random_edits_end_as_with_rsync(store, seed, tmp_path):
    """Rounds alternate between exclusions and none, so that excluded names exist at the destination too."""
    rng = random.Random(f"{store.kind} {seed}")
    source, stored, copy, expected = (tmp_path / name for name in ("source", "stored", "copy", "expected"))
    for directory in (source, stored, copy, expected):
        directory.mkdir()
    for number in range(count(quick=4, long=8)):
        excludes = EXCLUDES if number % 2 else []
        options = ["--delete", *(f"--exclude={pattern}" for pattern in excludes)]
        for _ in range(12 if number else 40):
            edit(source, rng)
        if not rsync(source, stored, excludes):
            store.refused("put", source, "/tree", *options, code=1)
            assert rsync(source, stored, [])
            options, excludes = ["--delete"], []
        store("put", source, "/tree", *options)
        assert_same(store.fetch(), stored, source)

        for _ in range(6):
            edit(copy, rng)
        assert rsync(copy, expected, [])
        if not rsync(stored, expected, excludes):
            store.refused("get", "/tree/", copy, *options, code=1)
            assert rsync(stored, expected, [])
            options = ["--delete"]
        store("get", "/tree/", copy, *options)
        assert_same(copy, expected, source)


def test_a_dry_run_lists_what_the_real_run_does(store, tmp_path):
    tree = tmp_path / "tree"
    write(tree, "same", "edited", "mode", "gone/file", "turns/file")
    store("put", "tree", "/tree")
    copy = store.fetch()
    before = described(copy)
    for name in ("gone", "turns"):
        remove(tree / name)
    write(tree, "new/file", "turns")
    (tree / "edited").write_text("EDITED")
    (tree / "mode").chmod(0o600)

    def plan(verb, top):
        changes = [f"{verb} {top}/{name}" for name in ("edited", "new/file", "turns")] + [f"create {top}/new/", f"update {top}/mode"]
        return sorted(changes + [f"delete {top}/{name}" for name in ("gone/file", "gone/", "turns/file", "turns/")])

    summary = "19 bytes in 3 files; 2 files unchanged; 4 deleted."
    *lines, last = store("put", "tree", "/tree", "--delete", "--dry-run").stdout.splitlines()
    assert sorted(lines) == plan("upload", "/tree") and last.endswith(summary)
    assert described(store.fetch()) == before
    assert summary in store("put", "tree", "/tree", "--delete").stdout
    assert store.kind == "nfs" or store.version() == 2

    *lines, last = store("get", "/tree/", copy, "--delete", "--dry-run").stdout.splitlines()
    assert sorted(lines) == plan("download", copy) and last.endswith(summary)
    assert described(copy) == before
    assert store("get", "/tree/", copy, "--delete").stdout == f"Fetched {summary}\n"
    assert described(copy) == described(tree)


def test_patterns_match_as_in_git(volume, tmp_path):
    tree = tmp_path / "tree"
    names = ["x.o", "keep.o", "build", "a.md", "#c", "!b", "sp ", "sp", "f1", "fx", "é"]
    write(tree, *(f"{directory}{name}" for directory in ("", "doc/", "doc/deep/", "out/", "src/", "src/out/", "log/") for name in names))
    write(tree, "lib/build/x", "lib/a/b/z", "lib/z", "lib/a/y")
    patterns = "\ufeff*.o\r\n!keep.o\n# a.md\n\nbuild/\n/out\n!/out/a.md\ndoc/*.md\n"
    patterns += "\\#c\n\\!b\nsp\\ \nf[0-9]  \nlib/**/z\nlog/**\n!log/fx\n**/deep/é"
    (tree / ".gitignore").write_bytes(patterns.encode())
    git = ["git", f"--git-dir={tmp_path}/git", f"--work-tree={tree}", "-c", f"core.excludesFile={os.devnull}"]
    subprocess.run([*git, "init", "--quiet"], check=True)
    listed = subprocess.check_output([*git, "ls-files", "-z", "--others", "--exclude-standard"], cwd=tree, text=True)
    volume("put", "tree", "/tree", "--exclude-from", "tree/.gitignore")
    assert files(volume.fetch()) == sorted(listed.split("\0")[:-1])
    volume("put", "tree", "/all")
    volume("get", "/all", "part", "--exclude-from", "tree/.gitignore", "--exclude", "./src", "--exclude", "!/x.o")
    assert files(tmp_path / "part") == sorted(["x.o", *(name for name in listed.split("\0")[:-1] if not name.startswith("src/"))])


def test_no_transfer_writes_through_a_link(store, tmp_path):
    tree = tmp_path / "tree"
    write(tree, "run1/weights", "run1/more")
    (tree / "latest").symlink_to("run1")
    store("put", "tree", "/tree")
    store("get", "/tree", "parent/tree")
    assert "symbolic link" in store.refused("put", "tree/run1", "/tree/latest", "--delete")
    remove(tree / "latest")
    write(tree, "latest/weights")
    store("put", "tree", "/tree", "--force")
    assert described(store.fetch()) == described(tree)
    store("get", "/tree", "parent", "--force")
    assert described(tmp_path / "parent/tree") == described(tree)


@needs_root
def test_an_unreadable_or_missing_source_deletes_nothing(store, tmp_path):
    tree = tmp_path / "tree"
    write(tree, "old", "sub/file", "turns/file")
    store("put", "tree", "/tree")
    before = described(store.fetch())
    for name in ("old", "turns"):
        remove(tree / name)
    write(tree, "turns")
    unprivileged = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", *store.command("put", tree, "/tree", "--delete")]
    for name, mode in (("sub/file", 0o200), ("sub", 0o300), ("sub", 0o600)):
        (tree / name).chmod(mode)
        result = subprocess.run(unprivileged, capture_output=True, text=True, check=False)
        assert result.returncode == 1 and "Permission denied" in result.stderr, result
        (tree / name).chmod(0o700)
    store.refused("put", "missing", "/tree", "--delete", code=1)
    store.refused("put", "tree", "/tree", "--delete", "--exclude-from", "missing", code=1)
    assert described(store.fetch()) == before
    store.refused("get", "/missing/", "tree", "--delete", code=1)
    assert files(tree) == ["sub/file", "turns"]


def test_a_local_cluster_is_neither_uploaded_nor_deleted(volume, tmp_path):
    write(tmp_path / "tree", "train.py", "atoll-data/cluster.json", "atoll-data/admin-token")
    assert "atoll-data: skipped, it is the directory of a local cluster" in volume("put", "tree", "/tree").stderr
    assert "skipped" in volume("put", "tree/atoll-data", "tree/train.py", "/tree/", "--force").stderr
    assert files(volume.fetch()) == ["train.py"]
    assert "skipped" in volume("get", "/tree", "tree", "--delete").stderr
    assert "local cluster" in volume.refused("get", "/tree/", "tree/atoll-data", "--delete")
    assert len(files(tmp_path / "tree")) == 3


@needs_root
def test_get_deletes_nothing_below_a_mount_point(volume, tmp_path):
    (tmp_path / "tree/stored").mkdir(parents=True)
    volume("put", "tree", "/tree")
    write(tmp_path / "tree", "old/stale", "old/mnt/hidden")
    script = 'for d in tree/stored tree/old/mnt; do mount -t tmpfs none $d; touch $d/data; done; "$@" >&2; find tree -type f | sort'
    command = ["unshare", "--mount", "sh", "-ec", script, "sh", *volume.command("get", "/tree", "tree", "--delete")]
    assert subprocess.check_output(command, cwd=tmp_path, text=True) == "tree/old/mnt/data\ntree/stored/data\n"


def test_a_name_of_the_wrong_type_fails_with_code_1(volume, tmp_path):
    write(tmp_path, "tree/sub/file", "parent/tree/sub")
    volume("put", "tree", "/tree")
    assert "not a directory" in volume.refused("get", "/tree", "parent", code=1)
    assert files(tmp_path / "parent") == ["tree/sub"]
    assert "is a directory" in volume.refused("put", "-", ".", code=1)


def test_unclear_requests_are_refused(volume, tmp_path):
    write(tmp_path, "tree/file", "other/mine")
    volume("put", "tree", "/tree")
    assert "write /tree/" in volume.refused("get", "/tree", "other", "--delete")
    assert "needs a destination" in volume.refused("get", "/", "--delete")
    assert "needs a destination" in volume.refused("put", "tree", "--delete")
    assert "needs a destination" in volume.refused("put", "other", "", "--delete")
    assert "needs a destination" in volume.refused("get", "", "other", "--delete")
    write(tmp_path, "flat/tree")
    assert "must spare" in volume.refused("put", "flat/.", "/", "--delete", "--exclude", "file", "--dry-run", code=1)
    assert "needs a directory" in volume.refused("get", "/tree/file", "other", "--delete")
    assert "needs a directory" in volume.refused("put", "tree/file", "/tree/", "--delete")
    assert "--stage" in volume.refused("put", "tree", "/tree", "--delete", "--stage")
    assert "stream" in volume.refused("put", "-", "/file", "--dry-run")
    assert "stream" in volume.refused("get", "/tree/file", "-", "--exclude", "file")
    assert (files(tmp_path / "other"), volume.version()) == (["mine"], 1)
