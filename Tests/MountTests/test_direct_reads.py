"""Mounts read a volume's content from the nodes that hold it, and through their session when that fails."""

import contextlib
import errno
import os
import random
import signal
import threading
import time

import pytest

from clusters import wait_for
from holders import behind_relay, remote_ports, running_region
from mounts import HOME, MANUAL, MIB, sync, together

MODEL = {f"model/{number}": random.randbytes(16 * MIB + number) for number in range(2)}
DATASET = {f"dataset/{number}": random.randbytes(110 << 10) for number in range(120)}
FILES = MODEL | DATASET
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def size(files):
    return sum(map(len, files.values()))


def shuffled(files):
    return dict(random.sample(list(files.items()), len(files)))


def differing(point, files):
    """The names of the files whose content is not as expected. A failed comparison of the bytes would print megabytes."""
    return [name for name, content in files.items() if (point / name).read_bytes() != content]


def read_with_interruption(point, interrupt):
    """Reads all of `FILES`. Calls `interrupt` when the mount has layouts and connections, and most of the content is still to come."""
    samples = list(shuffled(DATASET).items())
    with contextlib.ExitStack() as stack:
        files = {name: stack.enter_context(open(point / name, "rb")) for name in MODEL}
        assert differing(point, dict(samples[:5])) == []
        heads = {name: file.read(2 * MIB) for name, file in files.items()}
        interrupt()
        assert [name for name, file in files.items() if heads[name] + file.read() != MODEL[name]] == []
    assert differing(point, dict(samples[5:])) == []


class Reader:
    """A new mount, which has none of the test's files cached. Its session is on `node`."""

    def __init__(self, region, volume, *options, token_file=None):
        self.node = region.replica(volume)
        self.point = volume.mount(*region.access(region.nodes[self.node].address, token_file), *options, region=HOME)
        if os.environ.get("ATOLL_DIRECT_READS") != "0":
            region.await_connections(self.point)
        self.served = region.count_direct_bytes()

    def busiest_other_node(self):
        served = self.served(self.node)
        assert any(served.values())
        return max(served, key=served.get)


@pytest.fixture(scope="module")
def five(cluster, tmp_path_factory):
    """Depends on `cluster`, which prepares the environment."""
    with running_region(tmp_path_factory.mktemp("five"), 5) as region:
        yield region


@pytest.fixture(scope="module")
def stored(five):
    """A volume with `FILES`, which no test changes."""
    volume = five.create()
    volume.put(FILES)
    return volume


@pytest.fixture
def region(five):
    yield five
    five.start()
    five.unmount_all()


@pytest.mark.parametrize("files", [MODEL, shuffled(DATASET)], ids=["model", "dataset"])
def test_several_nodes_serve_the_content_directly(region, stored, files):
    reader = Reader(region, stored)
    assert differing(reader.point, files) == []
    served = reader.served()
    assert sum(served.values()) >= 0.9 * size(files), served
    assert sum(count > 0 for count in served.values()) >= 3, served


@pytest.mark.long
def test_direct_reads_resume_after_the_gossip_key_is_rotated(region, stored):
    reader = Reader(region, stored)
    assert differing(reader.point, shuffled(DATASET)) == []
    region.cluster.cli("keys", "rotate")

    def denials():
        return sum(region.metric(node, 'atoll_direct_reads_total{status="denied"}') for node in region.nodes)

    def is_direct():
        return region.reads_directly(reader.point, shuffled(DATASET))

    # A connection remembers its last permit until its next check.
    before = denials()
    wait_for(lambda: not is_direct() or denials() > before)
    wait_for(is_direct, 30)


def test_direct_reads_can_be_disabled(region, stored, monkeypatch):
    monkeypatch.setenv("ATOLL_DIRECT_READS", "0")
    reader = Reader(region, stored)
    assert differing(reader.point, FILES) == []
    assert not any(reader.served().values())


@needs_root
def test_a_mount_that_reaches_only_one_address(region, stored):
    node, served = region.replica(stored), region.count_direct_bytes()
    with behind_relay(region.nodes[node].address) as (address, inside):
        try:
            point = inside.submit(stored.mount, *region.access(address), region=HOME).result()
            assert differing(point, FILES) == []
        finally:
            inside.submit(stored.close).result()
    assert not any(served(node).values())


def change(path, content):
    """Changes a file in each way, and yields its content after each."""
    with open(path, "r+b", 0) as file:
        middle, patch = len(content) // 2 + 1, random.randbytes(20_001)
        os.pwrite(file.fileno(), patch, middle)
        yield (content := content[:middle] + patch + content[middle + len(patch) :])
        # The end of the last chunk is cut off, and must not reappear when the file grows.
        file.truncate(len(content) - 30_003)
        yield (content := content[:-30_003])
        file.truncate(len(content) + 70_000)
        yield (content := content + bytes(70_000))
        os.pwrite(file.fileno(), tail := random.randbytes(90_000), len(content))
        yield content + tail


def uncached(path):
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return file.read()


@pytest.mark.parametrize("length", [300_000, 3 * MIB])
@pytest.mark.long
def test_changed_files_are_read_as_changed(region, length):
    volume, original = region.create(), random.randbytes(length)
    volume.put({"file": original})
    writer, reader = Reader(region, volume, *MANUAL), Reader(region, volume, *MANUAL)
    assert differing(writer.point, {"file": original}) == differing(reader.point, {"file": original}) == []
    for step, content in enumerate(change(writer.point / "file", original)):
        is_right = {"staged": uncached(writer.point / "file") == content}
        sync(writer.point)
        is_right["committed"] = uncached(writer.point / "file") == content
        region.cluster.cli("volume", "reload", reader.point)
        is_right["reloaded"] = uncached(reader.point / "file") == content
        assert all(is_right.values()), (step, is_right)
    assert sum(reader.served().values()) >= 3 * length


@pytest.mark.long
def test_a_descriptor_keeps_its_content_across_a_reload(region):
    volume, old, new = region.create(), MODEL["model/0"], MODEL["model/1"]
    volume.put({"begun": old, "unread": old})
    reader = Reader(region, volume, *MANUAL)
    with open(reader.point / "begun", "rb") as begun, open(reader.point / "unread", "rb") as unread:
        head = begun.read(4096)
        volume.put({"begun": new, "unread": new})
        region.cluster.cli("volume", "reload", reader.point)
        assert differing(reader.point, {"begun": new, "unread": new}) == []
        assert [head + begun.read() == old, unread.read() == old] == [True, True]
    assert sum(reader.served().values()) >= 2 * len(old)


@pytest.mark.long
def test_a_sparse_file_with_more_extents_than_one_layout(region):
    volume, content = region.create(), bytearray(20 * MIB)
    writer = Reader(region, volume, *MANUAL)
    with open(writer.point / "file", "wb", 0) as file:
        file.truncate(len(content))
        for offset in range(MIB + 1, 19 * MIB, 60_000):
            content[offset : offset + 5_000] = random.randbytes(5_000)
            os.pwrite(file.fileno(), content[offset : offset + 5_000], offset)
    sync(writer.point)
    reader = Reader(region, volume)
    assert differing(reader.point, {"file": content}) == []
    assert any(reader.served().values())


@pytest.mark.parametrize("ending", ["revocation", "deletion"])
@pytest.mark.long
def test_an_open_file_becomes_unreadable(region, tmp_path, ending):
    # One layout covers all parts, so the mount needs nothing more from its session. They are too far apart for readahead.
    volume, parts = region.create(), {number * 64 * MIB: random.randbytes(8192) for number in range(200)}
    writer = Reader(region, volume, *MANUAL)
    with open(writer.point / "file", "wb", 0) as file:
        for offset, part in parts.items():
            os.pwrite(file.fileno(), part, offset)
    region.cluster.cli("unmount", writer.point)
    earlier = {token["id"] for token in volume.api("GET", "/tokens").json()["tokens"]}
    (tmp_path / "token").write_text(volume.token(write=False))
    (token,) = {token["id"] for token in volume.api("GET", "/tokens").json()["tokens"]} - earlier
    reader, unread = Reader(region, volume, "--read-only", token_file=tmp_path / "token"), iter(parts.items())

    def can_read_next_part():
        offset, part = next(unread, (None, None))
        assert part, "the file is still readable"
        try:
            assert os.pread(file.fileno(), len(part), offset) == part
        except OSError as error:
            assert error.errno == (errno.EACCES if ending == "revocation" else errno.ESTALE)
            return False
        return True

    with open(reader.point / "file", "rb", 0) as file:
        assert all(can_read_next_part() for _ in range(10))
        assert any(reader.served().values())
        if ending == "revocation":
            volume.api("DELETE", f"/tokens/{token}")
        else:
            region.cluster.cli("volume", "delete", volume.name, "--yes")
        # Each holder notices by itself. At this pace the parts last longer than the 10 s that it may take.
        while any(can_read_next_part() for _ in range(20)):
            time.sleep(0.25)


@pytest.mark.long
def test_reads_finish_while_a_node_is_drained(region, stored):
    reader, drained = Reader(region, stored), []

    def drain():
        drained.append(reader.busiest_other_node())
        region.cluster.cli("node", "drain", drained[0], "--wait", 100)
        region.cluster.cli("gc")

    try:
        read_with_interruption(reader.point, drain)
        later = Reader(region, stored)
        assert differing(later.point, MODEL) == []
        assert sum(later.served(*drained).values()) >= 0.9 * size(MODEL)
    finally:
        for node in drained:
            region.cluster.cli("node", "drain", node, "--undo")


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
@pytest.mark.long
def test_reads_finish_without_a_holder(region, stored, fault):
    reader, victims = Reader(region, stored), []

    def inject():
        victims.append(reader.busiest_other_node())
        os.kill(region.process(victims[0])["pid"], fault)

    try:
        read_with_interruption(reader.point, inject)
        # The other copies are still read directly.
        assert sum(reader.served(*victims).values()) >= size(FILES) / 2
    finally:
        for node in victims:
            region.cluster.cli("fault", "resume" if fault == signal.SIGSTOP else "restart", node)


def test_a_corrupt_copy_is_never_returned(region):
    volume, content = region.create(), random.randbytes(24 * MIB)
    others = region.nodes.keys() - {region.replica(volume)}
    before = {node: region.metric(node, "atoll_chunk_raw_bytes") for node in others}
    writer = Reader(region, volume, *MANUAL)
    (writer.point / "file").write_bytes(content)
    region.cluster.cli("volume", "commit", writer.point, "--wait", "all")
    victim = max(others, key=lambda node: region.metric(node, "atoll_chunk_raw_bytes") - before[node])
    region.cluster.cli("fault", "kill", victim)
    for path in (region.folder(victim) / "data/chunks/packs").iterdir():
        pack = path.read_bytes()
        with path.open("r+b", 0) as file:
            for start in range(500, len(content), MIB // 4):
                if (offset := pack.rfind(content[start : start + 40])) >= 0:
                    os.pwrite(file.fileno(), bytes(40), offset)
    region.start()
    assert differing(Reader(region, volume).point, {"file": content}) == []
    assert region.metric(victim, 'atoll_direct_reads_total{status="missing"}') > 0


@pytest.mark.long
def test_a_mount_over_https_reads_directly_and_only_over_https(region, stored):
    region.add_https()
    addresses = {node: region.process(node)["endpoints"]["https"] for node in region.nodes}
    access = [*region.access(f"https://{addresses[region.replica(stored)]}"), "--ca-file", region.folder(1) / "tls/ca.pem"]
    point, process = stored.mount_in_foreground(*access, region=HOME)
    region.await_connections(point)
    served = region.count_direct_bytes()
    assert differing(point, MODEL) == []
    ports = remote_ports(process.pid)
    assert ports <= {int(address.rpartition(":")[2]) for address in addresses.values()}
    assert len(ports) >= 3 and sum(served().values()) >= 0.9 * size(MODEL)


@pytest.mark.long
@pytest.mark.timeout(900)
def test_twenty_mounts_load_a_model_and_a_dataset_while_nodes_are_killed_and_drained(cluster, tmp_path):
    with running_region(tmp_path, 9) as region:
        volume = region.create()
        volume.put(FILES)
        points, served = [volume.mount("--read-only", region=HOME) for _ in range(20)], region.count_direct_bytes()
        killed, drained = region.replica(volume), next(node for node in reversed(region.nodes) if node != region.replica(volume))
        midway = threading.Barrier(len(points) + 1, timeout=300)

        def break_nodes():
            pid = region.process(killed)["pid"]
            midway.wait()
            os.kill(pid, signal.SIGKILL)
            region.cluster.cli("node", "drain", drained)

        together(break_nodes, *(lambda point=point: read_with_interruption(point, midway.wait) for point in points))
        counts = served(killed)
        assert sum(counts.values()) >= len(points) * size(FILES) / 2, counts
        assert max(counts.values()) <= sum(counts.values()) / 3, counts
        region.start()
        region.cluster.cli("node", "drain", drained, "--wait", 100)
