"""A volume's mount answers from its cache and queues bursts of changes. Programs must see what they would on a local disk."""

import contextlib
import errno
import hashlib
import json
import os
import random
import stat
import subprocess
import uuid
from pathlib import Path

import pytest

from clusters import running_cluster, wait_for
from tiers import count

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/fuse"), reason="mounting needs root and /dev/fuse")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("small") / "cluster", regions=["local"], nodes_per_region=3) as running:
        yield running


@pytest.fixture
def mount(cluster, tmp_path):
    """Mounts one new volume, as often as it is called."""
    name, points = uuid.uuid4().hex, []
    cluster.cli("volume", "create", name)

    def attach(*options):
        points.append(tmp_path / f"mount-{len(points)}")
        points[-1].mkdir()
        cluster.cli("mount", f"volume/{name}", points[-1], *options)
        return points[-1]

    attach.volume = name
    yield attach
    for point in points:
        cluster.cli("unmount", "--lazy", point, check=False)


def commit(point):
    descriptor = os.open(point, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def node_requests(point, *names):
    """The requests to the node that the kernel's requests of these names have caused."""
    totals = json.loads(os.getxattr(point, "system.atoll.statistics"))["requests"]
    return sum(totals[name]["operations"] for name in names if name in totals)


def start_burst(point):
    """Creates files until one needs no request, which shows that the mount is queueing."""
    directory = point / f"burst-{uuid.uuid4().hex}"
    directory.mkdir()
    for number in range(5000):
        before = node_requests(point, "create")
        (directory / str(number)).touch()
        if number > 32 and node_requests(point, "create") == before:
            return
    pytest.fail("the mount never queued a change")


def picture(root, exact=False):
    """With `exact`, includes what only mounts of one volume have in common."""
    found = {}
    for path in root.rglob("*"):
        info = path.lstat()
        facts = [info.st_mode, info.st_uid, info.st_gid]
        if not stat.S_ISDIR(info.st_mode):
            facts += [info.st_nlink, info.st_size, os.readlink(path) if path.is_symlink() else path.read_bytes()]
        if exact:
            facts += [info.st_ino, info.st_nlink, info.st_size, info.st_mtime_ns, info.st_ctime_ns]
        found[str(path.relative_to(root))] = facts
    return found


def write(path, pieces, mode, action=None):
    with open(path, mode, 0) as file:
        for piece in pieces:
            file.write(piece)
            if action:
                action(file.fileno())


def random_change(generator):
    """Returns a function that makes the change below a root, and returns what it observed."""
    one, other = ("/".join(generator.choices("abcd", k=generator.choice([1, 2, 2, 3]))) for _ in range(2))
    pieces = [generator.randbytes(generator.choice([0, 10, 3000, 9000, 40_000])) for _ in range(generator.randint(1, 2))]
    mode = generator.choice([0o600, 0o755, 0o2775])
    changes = [
        (6, lambda root: write(root / one, pieces, "xb")),
        (1, lambda root: write(root / one, pieces, "wb")),
        (1, lambda root: write(root / one, pieces, "ab")),
        (1, lambda root: write(root / one, pieces, "xb", lambda descriptor: os.fchmod(descriptor, 0o640))),
        (1, lambda root: write(root / one, pieces, "xb", os.fsync)),
        (4, lambda root: os.mkdir(root / one)),
        (4, lambda root: os.rename(root / one, root / other)),
        (2, lambda root: os.link(root / one, root / other, follow_symlinks=False)),
        (1, lambda root: os.symlink("nowhere/at/all", root / one)),
        (3, lambda root: os.unlink(root / one)),
        (1, lambda root: os.rmdir(root / one)),
        (1, lambda root: os.chmod(root / one, mode)),
        (1, lambda root: os.lchown(root / one, 7, 8)),
        (3, lambda root: (root / one).read_bytes()),
        (1, lambda root: sorted(os.listdir(root / one))),
    ]
    return generator.choices([change for _, change in changes], [weight for weight, _ in changes])[0]


def outcome(change, root):
    try:
        return change(root)
    except OSError as error:
        return error.errno


@pytest.mark.parametrize("seed", [1, 2])
@pytest.mark.long
def test_random_changes_match_a_local_disk(mount, tmp_path, seed):
    point, generator = mount(), random.Random(seed)
    turns = range(count(quick=2, long=4))
    for turn in turns:
        local, mounted = tmp_path / str(turn), point / str(turn)
        local.mkdir()
        mounted.mkdir()
        start_burst(point)
        for step in range(400):
            change = random_change(generator)
            assert outcome(change, mounted) == outcome(change, local), (turn, step)
        assert picture(mounted) == picture(local)
    commit(point)
    later = mount()
    for turn in turns:
        assert picture(later / str(turn)) == picture(tmp_path / str(turn))


def test_a_later_mount_shows_the_same_inode_numbers_and_times(mount):
    point = mount()
    (point / "slow").write_bytes(b"written before the burst")
    start_burst(point)
    for number in range(50):
        directory = point / f"d{number % 5}"
        directory.mkdir(exist_ok=True)
        (directory / "new").write_bytes(os.urandom(number * 200))
        (directory / "new").chmod(0o600)
        (directory / "new").rename(directory / str(number))
    seen = picture(point, exact=True)
    commit(point)
    assert picture(mount(), exact=True) == seen


@pytest.mark.long
def test_reading_a_tree_costs_requests_per_directory(mount):
    point = mount()
    contents = {f"d{number // 100}/f{number}": os.urandom(5000) for number in range(300)}
    for name, content in contents.items():
        (point / name).parent.mkdir(exist_ok=True)
        (point / name).write_bytes(content)
    commit(point)
    later = mount()
    assert {name: (later / name).read_bytes() for name in contents} == contents
    assert node_requests(later, "lookup", "getattr", "open", "read", "flush", "release") < 30


def test_selinux_labels_are_reported_as_unsupported(mount):
    """After any other error, `ls -l` repeats the query for each file."""
    point = mount()
    assert outcome(lambda root: os.getxattr(root, "security.selinux"), point) == errno.EOPNOTSUPP
    assert outcome(lambda root: os.getxattr(root, "security.capability"), point) == errno.ENODATA


def test_a_reload_shows_changes_of_cached_names(cluster, mount):
    writer = mount()
    for name in ["kept", "changed", "removed", "open"]:
        (writer / name).write_text("old")
    commit(writer)
    reader = mount()
    assert not (reader / "added").exists()
    assert [(reader / name).read_text() for name in ["kept", "changed", "removed"]] == ["old"] * 3
    with (reader / "open").open() as held:
        for name in ["changed", "added", "open"]:
            (writer / name).write_text("newer")
        (writer / "removed").unlink()
        commit(writer)
        assert not (reader / "added").exists()
        cluster.cli("volume", "reload", reader)
        assert held.read() == "old"
        assert not (reader / "removed").exists()
        assert [(reader / name).stat().st_size for name in ["kept", "changed", "added", "open"]] == [3, 5, 5, 5]
        assert [(reader / name).read_text() for name in ["kept", "changed", "added", "open"]] == ["old", "newer", "newer", "newer"]


def test_a_second_reload_drops_a_name_whose_attributes_the_first_invalidated(cluster, mount):
    writer = mount()
    (writer / "name").write_text("old")
    commit(writer)
    reader = mount()
    assert (reader / "name").stat().st_size == 3
    (writer / "name").chmod(0o600)
    commit(writer)
    cluster.cli("volume", "reload", reader)
    (writer / "name").rename(writer / "moved")
    (writer / "name").write_text("newer")
    commit(writer)
    cluster.cli("volume", "reload", reader)
    assert (reader / "name").read_text() == "newer"


def test_a_background_commit_leaves_out_a_queued_file_that_is_open(cluster, mount):
    point = mount("--commit-every", "1")
    start_burst(point)
    with (point / "unfinished").open("wb", 0) as file:
        file.write(b"half")
        (point / "finished").write_bytes(b"whole")
        listing = wait_for(lambda: "finished" in (names := cluster.cli("volume", "ls", mount.volume).stdout.split()) and names)
        assert "unfinished" not in listing
        file.write(b" and half")
    commit(point)
    assert (mount() / "unfinished").read_bytes() == b"half and half"


def test_cached_names_end_with_a_deleted_volume(cluster, mount):
    point = mount()
    (point / "file").write_text("text")
    commit(point)
    assert os.path.exists(point / "file")
    cluster.cli("volume", "delete", mount.volume, "--yes")
    wait_for(lambda: not os.path.exists(point / "file"))


@pytest.mark.long
def test_git_finds_nothing_changed_in_a_later_mount(mount):
    def git(point, *arguments):
        command = ["git", "-C", point, "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    point = mount()
    for number in range(60):
        (point / f"f{number}").write_bytes(os.urandom(number * 100))
    git(point, "init", "-q")
    git(point, "add", ".")
    commit(point)
    # diff-files compares the index with stat(2), and does not refresh it.
    assert git(mount(), "diff-files", "--name-only") == ""


@pytest.mark.long
def test_queued_changes_survive_the_loss_of_the_node(cluster, mount):
    point = mount("--commit-every", "0")
    contents = {f"f{number}": os.urandom(number * 30) for number in range(300)}
    published = point / "published"
    published.mkdir()
    start_burst(point)
    (published / "old").write_text("old")
    commit(point)
    with contextlib.ExitStack() as cleanup:
        for number, (name, content) in enumerate(contents.items()):
            (published / "new").write_bytes(content)
            (published / "new").rename(published / name)
            if number == 150:
                (published / "old").unlink()
                cleanup.enter_context(killed_server(cluster, point))
        commit(point)
        assert {path.name: path.read_bytes() for path in published.iterdir()} == contents
    assert {path.name: path.read_bytes() for path in (mount_latest(cluster, mount) / "published").iterdir()} == contents


def test_a_listing_during_a_failover_keeps_working_directories(cluster, mount):
    point = mount("--commit-every", "0")
    directory = point / "parent" / "child"
    directory.mkdir(parents=True)
    commit(point)
    with contextlib.ExitStack() as cleanup:
        held = os.open(directory, os.O_PATH)
        cleanup.callback(os.close, held)
        cleanup.enter_context(killed_server(cluster, point))
        assert os.listdir(directory.parent) == ["child"]
        # The kernel appends "(deleted)" if the listing gave the name to another object.
        assert os.readlink(f"/proc/self/fd/{held}") == str(directory)


@pytest.mark.long
def test_objects_keep_their_numbers_through_two_failovers(cluster, mount):
    point = mount("--commit-every", "0")
    directories = [point / "restaged", point / "between"]
    with contextlib.ExitStack() as cleanup:
        directories[0].mkdir()
        with killed_server(cluster, point):
            directories[1].mkdir()
            commit(point)
        held = [os.open(directory, os.O_PATH) for directory in directories]
        for descriptor in held:
            cleanup.callback(os.close, descriptor)
        number = directories[1].stat().st_ino
        with killed_server(cluster, point):
            assert sorted(os.listdir(point)) == ["between", "restaged"]
            assert [Path(f"/proc/self/fd/{descriptor}").readlink() for descriptor in held] == directories
    assert (mount_latest(cluster, mount) / "between").stat().st_ino == number


def mount_latest(cluster, mount):
    """A node that has just restarted may open a session before it has found the leader."""
    point = mount()
    cluster.cli("volume", "reload", point)
    return point


@contextlib.contextmanager
def killed_server(cluster, point):
    victim = serving_node(cluster, point)
    cluster.cli("fault", "kill", victim)
    try:
        yield
    finally:
        cluster.cli("fault", "restart", victim)


def serving_node(cluster, point):
    name = hashlib.sha256(bytes(point)).hexdigest()[:32]
    address = json.loads(Path(f"/run/atoll/mounts/{name}.json").read_text())["address"]
    return next(str(node["id"]) for node in cluster.nodes if node["endpoints"]["http"] == address)
