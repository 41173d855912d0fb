"""`atoll migrate cutover` and `revert`, while programs use the network file system."""

import errno
import json
import os
import random
import signal
import subprocess

import pytest

import atoll
import storage
from clusters import REGIONS, wait_for
from mounts import HOME, LOCAL, LOCAL_NODE, MIB, assert_read_only, assert_refused, files_in, run
from tiers import count

# The shell ignores errors from close(2), so it counts every line whose open and write have succeeded.
APPENDER = 'n=0; while echo $n >> "$1"; do n=$((n + 1)); done 2>/dev/null; echo $n'


@pytest.fixture
def share(create):
    return create("nfs")


def cut_over(share, *options):
    return share.cluster.cli("migrate", "cutover", share.name, *options, check=False)


def revert(share, *options):
    return share.cluster.cli("migrate", "revert", share.name, *options, check=False)


def mode(share):
    return share.api("GET", f"{share.url}/write-mode").json()["mode"]


def set_mode(share, wanted):
    revision = share.api("GET", f"{share.url}/write-mode").json()["revision"]
    share.api("PUT", f"{share.url}/write-mode", json={"mode": wanted, "revision": revision + 1})


def volume_named(share, name):
    return atoll.Volume.from_name(name, client=share.client)


def append_during(share, action):
    """Appends from every region until `action` stops that. Returns the files that the writers believe they have written."""
    points = {region: share.mount(region=region) for region in REGIONS}
    writers = {
        region: subprocess.Popen(["sh", "-c", APPENDER, "sh", point / region], stdout=subprocess.PIPE) for region, point in points.items()
    }
    try:
        wait_for(lambda: all((point / region).exists() and (point / region).stat().st_size for region, point in points.items()))
        action()
        counts = {region: int(writer.communicate(timeout=60)[0]) for region, writer in writers.items()}
    finally:
        for writer in writers.values():
            writer.kill()
    return {region: "".join(f"{n}\n" for n in range(lines)).encode() for region, lines in counts.items()}


def test_every_write_that_succeeded_is_in_the_volume(share):
    written = append_during(share, lambda: share.cluster.cli("migrate", "cutover", share.name, "--keep-name", "--wait", 60))
    assert storage.contents(volume_named(share, share.name)) == written
    with pytest.raises(atoll.exception.Error, match="exists as a Volume"):
        atoll.NetworkFileSystem.from_name(share.name, create_if_missing=True, client=share.client).hydrate()
    again = cut_over(share, "--keep-name")
    assert again.returncode == 0 and "already finished" in again.stdout, again


@pytest.mark.long
def test_the_volume_has_the_whole_tree_and_the_quota(create, tmp_path):
    share = create("nfs", "--quota-files", 500)
    point = share.mount()
    (point / "a/b").mkdir(parents=True)
    (point / "a/large").write_bytes(random.randbytes(3 * MIB))
    (point / os.fsdecode(b"\xff")).write_text("not UTF-8")
    os.link(point / "a/large", point / "linked")
    os.link(point / "a/large", point / "removed")
    (point / "link").symlink_to("nowhere")
    os.mkfifo(point / "fifo")
    os.setxattr(point / "linked", "user.note", b"kept")
    expected = files_in(point)
    with open(point / "removed", "rb"):
        (point / "removed").unlink()
        del expected["removed"]
        result = cut_over(share, "--to", f"{share.name}-new", "--replicate-to", f"{HOME},{LOCAL}", "--keep-for", "30d", "--json")
    assert result.returncode == 0, result
    report = json.loads(result.stdout)
    assert (report["verified_files"], report["verified_directories"]) == (5, 2)
    assert sorted(report["volume"]["replicate_to"]) == sorted([HOME, LOCAL])
    url = f"/filesystems/{report['volume']['id']}"
    assert share.api("GET", f"{url}/space").json()["quota_files"] == 500
    assert share.api("GET", f"{url}/usage").json()["kept_age_s"] == 30 * 86_400
    moved = share._new_point()
    share.cluster.cli("mount", f"volume/{share.name}-new", moved, "--region", LOCAL)
    assert files_in(moved) == expected and os.getxattr(moved / "a/large", "user.note") == b"kept"

    assert_read_only(point)
    for change in [lambda: (point / "linked").write_text(""), (point / "linked").unlink, lambda: (point / "a").rename(point / "c")]:
        with pytest.raises(OSError) as raised:
            change()
        assert raised.value.errno == errno.EROFS
    assert (point / "linked").read_bytes() == expected["linked"]


@pytest.mark.parametrize("restarts", [False, True], ids=["steady", "failover"])
@pytest.mark.long
def test_an_open_file_is_waited_for_and_named(share, faults, restarts):
    point = share.mount()
    with subprocess.Popen(
        ["sh", "-c", 'exec 3>"$0"; echo buffered >&3; echo; read -r _; echo late >&3', point / "log"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as writer:
        writer.stdout.readline()
        assert_refused(cut_over(share, "--wait", 0), "/log", LOCAL_NODE, "still accepts writes")
        assert mode(share) == "writable"
        with subprocess.Popen(
            [share.cluster.program, "migrate", "cutover", share.name, "--wait", "120"], env=share.cluster.variables
        ) as cutover:
            wait_for(lambda: mode(share) == "draining")
            if restarts:
                faults.restart_node()
            assert_read_only(point)
            writer.communicate(b"\n")
    assert cutover.returncode == 0
    assert storage.contents(volume_named(share, f"{share.name}-volume")) == {"log": b"buffered\nlate\n"}


def test_an_interrupted_drain_destroys_no_file_and_allows_writes_again(share, tmp_path):
    point = share.mount()
    (point / "state").write_text("old")
    (point / "lock").touch()
    (tmp_path / "new").write_text("new")
    command = [share.cluster.program, "migrate", "cutover", share.name, "--wait", "120"]
    with open(point / "held", "w"), subprocess.Popen(command, env=share.cluster.variables) as cutover:
        wait_for(lambda: mode(share) == "draining")
        # It removes the old file, and then creates the new one.
        installed = subprocess.run(["install", tmp_path / "new", point / "state"])
        (point / "lock").unlink()
        cutover.send_signal(signal.SIGINT)
        assert (cutover.wait(), installed.returncode) == (130, 1)
    assert mode(share) == "writable"
    assert share.published() == {"state": b"old", "held": b""}


def test_force_fails_the_writes_that_are_not_synced(share):
    script = (
        "import os, sys; f = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY); os.write(f, b'x'); print(flush=True); input(); os.fsync(f)"
    )
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(["python3", "-c", script, share.mount() / "log"], **pipes) as writer:
        writer.stdout.readline()
        result = cut_over(share, "--wait", 0, "--force")
        assert result.returncode == 0 and "/log" in result.stderr, result
        assert b"Read-only file system" in writer.communicate(b"\n")[1]


@pytest.mark.long
def test_a_revert_keeps_the_commits_of_the_volume_and_a_second_cutover_takes_later_writes(share):
    point = share.mount()
    (point / "first").write_text("1")
    assert cut_over(share, "--keep-name").returncode == 0
    storage.put(volume_named(share, share.name), {"only-in-volume": b"v"})
    assert_refused(revert(share), "has commits", "--force")
    assert revert(share, "--force").returncode == 0
    (point / "second").write_text("2")
    assert share.published() == {"first": b"1", "second": b"2"}
    assert storage.contents(volume_named(share, f"{share.name}-volume")) == {"first": b"1", "only-in-volume": b"v"}

    assert_refused(cut_over(share, "--keep-name"), f"{share.name}-volume", "left from an earlier cutover")
    assert mode(share) == "writable"
    share.cluster.cli("volume", "delete", f"{share.name}-volume", "--yes")
    assert cut_over(share, "--keep-name").returncode == 0
    assert storage.contents(volume_named(share, share.name)) == {"first": b"1", "second": b"2"}


@pytest.mark.parametrize(
    "change, words",
    [
        pytest.param(
            'printf b | dd of="$0/dir/file" conv=notrunc && touch -d @0 "$0/dir/file"', "/dir/file differs in its content", id="content"
        ),
        pytest.param("python3 -c \"import os; os.setxattr('$0/dir', 'user.a', b'')\"", "/dir differs", id="attribute of a directory"),
        pytest.param('touch "$0/dir/new"', "/dir/new is missing", id="added", marks=pytest.mark.long),
        pytest.param('rm "$0/dir/file"', "/dir/file is only in the volume", id="removed", marks=pytest.mark.long),
    ],
)
def test_an_outdated_volume_does_not_get_the_name(share, change, words):
    point = share.mount()
    run("sh", "-c", 'mkdir "$0/dir" && printf a > "$0/dir/file" && touch -d @0 "$0/dir/file"', point)
    share.cluster.cli("nfs", "clone", share.name, f"volume/{share.name}-volume")
    run("sh", "-c", change, point)
    set_mode(share, "read_only")
    assert_refused(cut_over(share, "--keep-name"), words)
    assert share.api("GET", share.url).json()["name"] == share.name


def test_a_mistake_in_the_options_leaves_the_source_writable(share):
    assert_refused(cut_over(share, "--home", "atlantis"), "atlantis")
    assert mode(share) == "writable"


def test_a_node_that_is_down_may_have_writers(share, faults):
    faults.kill_node()
    assert_refused(cut_over(share), LOCAL_NODE, "--force")
    assert mode(share) == "writable"


@pytest.mark.long
def test_the_clone_waits_for_a_region_that_it_needs(share, faults):
    content = random.randbytes(MIB)
    (share.mount(region=HOME) / "large").write_bytes(content)
    set_mode(share, "read_only")
    faults.kill_node()
    wait_for(lambda: any(member["status"] == "dead" for member in share.api("GET", "/members").json()["members"]))
    command = [share.cluster.program, "migrate", "cutover", share.name, "--durability", "all"]
    with subprocess.Popen(command, env=share.cluster.variables, stdout=subprocess.PIPE, text=True) as process:
        assert any("Trying the clone again" in line for line in process.stdout)
        faults.clear()
        process.stdout.read()
    assert process.returncode == 0
    assert storage.contents(volume_named(share, f"{share.name}-volume")) == {"large": content}


@pytest.mark.parametrize("round", range(count(quick=1, long=6)))
@pytest.mark.long
def test_a_killed_cutover_resumes(share, faults, round):
    """Each run is killed when it has made the next step visible. In odd rounds, a node also restarts then."""
    content = random.randbytes(count(quick=4, long=32) * MIB)
    (share.mount(region=HOME) / "large").write_bytes(content)
    command = [share.cluster.program, "migrate", "cutover", share.name, "--keep-name", "--wait", "60"]

    def has_volume():
        return any(row.get("cloned_from") == share.id for row in share.api("GET", "/filesystems").json()["filesystems"])

    def interrupt_and_finish():
        for has_begun in [lambda: mode(share) != "writable", lambda: mode(share) == "read_only", has_volume]:
            with subprocess.Popen(command, env=share.cluster.variables) as process:
                wait_for(has_begun)
                process.kill()
            if round % 2 and mode(share) == "read_only":
                faults.restart_node()
        wait_for(lambda: cut_over(share, "--keep-name").returncode == 0)

    written = append_during(share, interrupt_and_finish)
    assert storage.contents(volume_named(share, share.name)) == {**written, "large": content}
