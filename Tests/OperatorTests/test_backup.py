"""`atoll backup` and `atoll restore`."""

import base64
import itertools
import json
import os
import random
import shutil
import signal
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest

from clusters import wait_for
from deployments import Deployment, atoll
from tiers import count

MIB = 1 << 20
CLIENT = httpx.Client(trust_env=False, timeout=120)
# Bytes of a file that a restore writes with requests of its own.
UNBATCHED = 70_000
KINDS = ["volume", "nfs"]
ATTRIBUTES = ["type", "permissions", "owner", "group", "links", "mtime_ns", "device", "acl", "default_acl"]


def encoded(**fields):
    return {f"{key}_b64": base64.b64encode(value).decode() for key, value in fields.items()}


def decoded(record, key):
    return base64.b64decode(record[f"{key}_b64"]) if f"{key}_b64" in record else record[key].encode()


def noise(seed, length):
    return random.Random(seed).randbytes(length)


def acl(user):
    entries = [(1, 7, -1), (2, 5, user), (4, 5, -1), (16, 5, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


def api(deployment, method, path, headers=None, **options):
    url = f"http://{deployment.nodes[0].address}/v1{path}"
    headers = {"authorization": f"Bearer {deployment.token}", **(headers or {})}
    response = CLIENT.request(method, url, headers=headers, **options)
    assert response.is_success, response.text
    return response


def create(deployment, kind, name, **settings):
    return api(deployment, "POST", "/filesystems", json={"kind": kind, "name": name, **settings}).json()["id"]


def filesystems(deployment):
    listed = api(deployment, "GET", "/filesystems").json()["filesystems"]
    return {f"{entry['environment']}/{entry['name']}": entry for entry in listed}


def put(deployment, filesystem, path, content):
    api(deployment, "PUT", f"/filesystems/{filesystem}/files/{path}?force=true", content=content)


def get(deployment, name, path):
    return api(deployment, "GET", f"/filesystems/{filesystems(deployment)[name]['id']}/files/{path}").content


class Session:
    def __init__(self, deployment, filesystem, **options):
        self.deployment = deployment
        opened = api(deployment, "POST", f"/filesystems/{filesystem}/sessions", json={"attribute_cache_ms": 0, **options})
        self.route = f"/sessions/{opened.json()['session']}/operations"

    def __call__(self, op, **fields):
        response = api(self.deployment, "POST", self.route, json={"op": op, **fields})
        return response.content if op == "read" else response.json()

    def write(self, path, *parts, **fields):
        handle = self("open", mode="create", permissions=0o640, **encoded(path=path), **fields)["handle"]
        for offset, content in parts:
            query = {"op": "write", "handle": handle, "offset": offset}
            api(self.deployment, "POST", self.route, params=query, content=content, headers={"content-type": "application/octet-stream"})
        self("close", handle=handle)

    def batch(self, changes):
        """Applies up to 1,024 changes. That of a file has its bytes in `content`."""
        payload = b"".join(change.get("content", b"") for change in changes)
        fields = [{key: value for key, value in change.items() if key != "content"} for change in changes]
        document = json.dumps({"op": "batch", "id": str(random.getrandbits(63)), "changes": fields}).encode()
        query, headers = {"op": "batch", "document_bytes": len(document)}, {"content-type": "application/octet-stream"}
        reply = api(self.deployment, "POST", self.route, params=query, content=document + payload, headers=headers).json()
        assert reply["applied"] == len(changes), reply

    def flat(self, path):
        """The attributes and content digests of a directory's entries, by name. Faster than `tree` for many small files."""
        page = self("list", path=path, limit=10_000)
        entries, digests = page["entries"], []
        while page.get("next_cookie"):
            page = self("list", path=path, limit=10_000, cookie=page["next_cookie"])
            entries += page["entries"]
        for start in range(0, len(entries), 60):
            places = [{"path": "/", "path_at": entry["inode"]} for entry in entries[start : start + 60]]
            digests += self("read_files", files=places, digests=True)["digests"]
        found = {}
        for entry, digest in zip(entries, digests, strict=True):
            # A link or a sparse file has no digest.
            content = digest or self.tree(b"", entry)
            found[decoded(entry, "name")] = [content, *(entry.get(key) for key in [*ATTRIBUTES, "size", "atime_ns"])]
        return found

    def content(self, place, size):
        """The file's runs of data, found by seeking so that holes count."""
        handle, runs, offset = self("open", mode="read", **place)["handle"], [], 0
        while offset < size:
            end = self("seek", offset=offset, hole=True, **place)["offset"]
            runs += [(start, self("read", handle=handle, offset=start, length=min(MIB, end - start))) for start in range(offset, end, MIB)]
            following = [extent["offset"] for extent in self("extents", offset=end, **place)["extents"] if extent["offset"] >= end]
            offset = following[0] // 4096 * 4096 if following else size
        self("close", handle=handle)
        return runs

    def tree(self, path=b"/", attributes=None):
        """Everything that a backup must preserve, by path."""
        attributes = attributes or self("stat", path="/")["attributes"]
        place = {"path": "/", "path_at": attributes["inode"]}
        state = {key: attributes.get(key) for key in ATTRIBUTES}
        names = [entry["name"] for entry in self("list_xattrs", **place)["names"]]
        state["xattrs"] = {name: decoded(self("get_xattr", name=name, **place), "value") for name in names}
        found = {path: state}
        if attributes["type"] == "file":
            state.update(size=attributes["size"], content=self.content(place, attributes["size"]))
        elif attributes["type"] == "link":
            state["target"] = decoded(self("read_link", **place), "target")
        elif attributes["type"] == "dir":
            for entry in self("list", limit=10_000, **place)["entries"]:
                found.update(self.tree(path + decoded(entry, "name") + b"/", entry))
        return found


def populate(session):
    session("make_directory", path="/shared/empty", parents=True, permissions=0o700)
    session.write(b"/shared/plain", (0, b"created before the default ACL"))
    session("set_xattr", path="/shared", name="system.posix_acl_default", **encoded(value=acl(7)))
    session("set_attributes", path="/shared", owner=5, group=6, permissions=0o2775)
    session.write(b"/shared/caf\xe9", (0, b"inherits it\0\0"))
    session.write(b"/empty")
    session.write(b"/large", (0, noise(1, MIB)))
    session.write(b"/large", (100_000, b"splits a chunk"))
    session.write(b"/grown", (0, b"inline"))
    session.write(b"/grown", (2, b"X"), (MIB, noise(2, 8192)))
    session.write(b"/sparse", (1 << 33, noise(3, 8192)))
    session("set_attributes", path="/sparse", size=1 << 34)
    session("set_xattr", path="/large", name="user.binary", **encoded(value=b"\xff\0"))
    session("set_xattr", path="/large", name="system.posix_acl_access", **encoded(value=acl(8)))
    session("set_attributes", path="/large", owner=1000, group=100, permissions=0o6750, mtime_ns=-1_234_567_891, atime_ns=42)
    session("link", existing="/large", new="/shared/hard")
    session("symlink", path="/dangling", **encoded(target=b"no\xffwhere"))
    session("set_attributes", path="/dangling", owner=9, mtime_ns=99, follow_links=False)
    session("symlink", path="/pointer", target="large")
    session("make_node", path="/fifo", type="fifo", permissions=0o600)
    session("link", existing="/fifo", new="/shared/fifo")
    session("make_node", path="/device", type="char", permissions=0o666, device=(1 << 32) + 3)
    session("set_xattr", path="/", name="user.root", value="yes")
    session("set_attributes", path="/", owner=3, permissions=0o1777)


def new_file(path, content):
    return {"op": "put", "length": len(content), "content": content, **encoded(path=path)}


def populate_many(session, files):
    """Fills /many with small files and symbolic links."""
    generator = random.Random(files)
    for start in range(0, files, 200):
        changes = []
        for number in range(start, min(files, start + 200)):
            path = f"/many/{number}"
            attributes = {"owner": number, "group": 70_000 + number, "mtime_ns": number * 10**14 - 7, "atime_ns": number}
            if number % 50 == 49:
                changes.append({"op": "symlink", "path": path, "target": str(number - 1)})
            else:
                changes.append(new_file(path.encode(), generator.randbytes(generator.choice([0, 1, 100, 100, 4_096, 4_097, 9_000]))))
                attributes["permissions"] = generator.choice([0, 0o400, 0o644, 0o4755, 0o2711, 0o1777])
            changes.append({"op": "set_attributes", "path": path, "follow_links": False, **attributes})
        session.batch(changes)


def populate_odd(session):
    """Fills /odd with the cases at the limits of a batch."""
    names = [b"caf\xe9", "\u00e9".encode(), "e\u0301".encode(), b" ", b"new\nline", b'"\\%2F*', b"-rf", b"...", b"n" * 255]
    session.batch([new_file(b"/odd/" + name, name) for name in names])
    session.batch([new_file(b"/odd/\xff directory/file", b"x"), new_file(b"/odd/shared/file", b"x")])
    session.batch([new_file(b"/odd/size-%d" % size, noise(size, size)) for size in (65_535, 65_536)])
    session.batch([new_file(b"/odd/zeros", bytes(4_096)), new_file(b"/odd/ends-in-zeros", b"x" + bytes(9_000))])
    session.write(b"/odd/size-65537", (0, noise(9, 65_537)))
    session.write(b"/odd/hole-first", (32_768, b"data"))
    session.write(b"/odd/hole-between", (0, noise(10, 8_192)), (32_768, b"data"))
    for name, content, size in [("grown", b"data", 4_000), ("only-hole", b"", 60_000), ("hole-last", b"data", 60_000)]:
        session.batch([new_file(f"/odd/{name}".encode(), content)])
        session("set_attributes", path=f"/odd/{name}", size=size)
    session("set_xattr", path="/odd/-rf", name="user.note", value="small")
    session("link", existing="/odd/...", new="/odd/second-name")
    session("symlink", path="/odd/to-directory", target="shared")
    session("symlink", path="/odd/long-target", **encoded(target=b"\xfe/" * 2_000))
    session("set_xattr", path="/odd/shared", name="system.posix_acl_default", **encoded(value=acl(7)))
    session("set_attributes", path="/odd/shared", group=6, permissions=0o2500)
    # The whole path is longer than PATH_MAX.
    parent = session("stat", path="/odd")["attributes"]["inode"]
    for depth in range(18):
        place = {"path": "/" + "d" * 250, "path_at": parent}
        session("make_directory", **place)
        parent = session("stat", **place)["attributes"]["inode"]
        if depth in (10, 11, 17):
            session.write(b"/" + b"f" * 255, (0, b"deep"), path_at=parent)
            session("symlink", path="/link", path_at=parent, target="f" * 255)


def refused(result, text, code=1):
    assert (result.returncode, len(result.stderr.splitlines())) == (code, 1), result.stderr
    assert text in result.stderr


def intercepted(deployment, hook, *arguments, token=None):
    """Runs a command through a proxy. `hook(process, request line, body)` precedes each request.

    It may return another body as bytes, or another path as a string.
    """
    started = threading.Event()

    class Proxy(BaseHTTPRequestHandler):
        def relay(self):
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            started.wait()
            change = hook(process, self.requestline, body)
            path, body = (change, body) if isinstance(change, str) else (self.path, change or body)
            if process.returncode is not None:
                return
            url = f"http://{deployment.nodes[0].address}{path}"
            response = CLIENT.request(self.command, url, headers=self.headers.items(), content=body)
            with suppress(ConnectionError):
                self.send_response_only(response.status_code)
                for name, value in response.headers.items():
                    if name not in ("connection", "transfer-encoding"):
                        self.send_header(name, value)
                self.send_header("connection", "close")
                self.end_headers()
                self.wfile.write(response.content)

        do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = relay

    class Server(ThreadingHTTPServer):
        request_queue_size = 128
        daemon_threads = False

    with Server(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        variables = {**os.environ, "ATOLL_ENDPOINT": f"127.0.0.1:{server.server_port}", "ATOLL_TOKEN": token or deployment.token}
        command = [os.environ["ATOLL_BINARY"], *map(str, arguments)]
        process = subprocess.Popen(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        started.set()
        try:
            output = process.communicate(timeout=180)
        finally:
            process.kill()
            server.shutdown()
    return subprocess.CompletedProcess(command, process.returncode, *output)


def at(marker, action, occurrence=1):
    """A hook that acts before the given occurrence of a request that contains `marker`."""
    counter = itertools.count(1)

    def hook(process, line, body):
        if marker in line.encode() + body and next(counter) == occurrence:
            action(process)

    return hook


def after_reading(action, times=1):
    """A hook that acts when small files have been read, before the next request."""
    previous, counter = b"", itertools.count(1)

    def hook(process, line, body):
        nonlocal previous
        has_read, previous = b"read_files" in previous, line.encode() + body
        if has_read and next(counter) <= times:
            action(process)

    return hook


def kill(process):
    process.kill()
    process.wait()


def temporaries(deployment):
    return [name for name in filesystems(deployment) if "/atoll-" in name]


def quota(deployment, name):
    (row,) = deployment.json("du", name)["filesystems"]
    return row["quota_bytes"], row["quota_files"]


def objects(directory):
    return sorted((directory / "objects").glob("*/*"), key=lambda path: path.stat().st_size)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    deployment = Deployment(tmp_path_factory.mktemp("deployment"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


def test_everything_survives_the_loss_of_the_cluster(deploy, tmp_path):
    source = deploy().start()
    api(source, "POST", "/environments", json={"name": "team/prod"})
    settings = {"kept_versions": 7, "kept_age_s": 86400, "durability": "bounded", "max_lag_s": 2.5, "max_lag_bytes": 1 << 30, "version": 1}
    ids = {
        "main/models": create(source, "volume", "models", **settings),
        "team/prod/home": create(source, "nfs", "home", environment="team/prod", quota_bytes=1 << 30),
    }
    expected = {}
    for name, filesystem in ids.items():
        session = Session(source, filesystem)
        populate(session)
        if name == "main/models":
            session("commit")
        expected[name] = Session(source, filesystem).tree()
    source.cli("backup", tmp_path)
    before = filesystems(source)
    assert set(before) == set(ids)
    source.kill()
    shutil.rmtree(source.directory)

    assert json.loads(atoll("backup", tmp_path, "--verify", "--json").stdout) == {"verified": [1]}
    target = deploy()
    target.nodes[0].config["node"]["region"] = target.nodes[0].config["bootstrap"][0]["region"] = "elsewhere"
    result = target.start().cli("restore", tmp_path)
    assert "no region region-1; 'main/models' goes to elsewhere" in result.stderr
    after = filesystems(target)
    assert set(after) == set(ids)
    for name in ids:
        session = Session(target, after[name]["id"])
        assert session("stat", path="/large")["attributes"]["atime_ns"] == 42
        assert session.tree() == expected[name]
    assert Session(target, after["team/prod/home"]["id"])("statistics")["maximum_bytes"] == 1 << 30
    models = after["main/models"]
    usage = api(target, "GET", f"/filesystems/{models['id']}/usage").json()
    assert (usage["kept_versions"], usage["kept_age_s"], usage["versions"], models["version"]) == (7, 86400, 1, 1)
    assert models["durability"].startswith("bounded: 2500 ms, 1073741824 bytes")


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long(kind="nfs")
def test_a_second_backup_adds_only_new_chunks(cluster, tmp_path, kind):
    name, content = f"incremental-{kind}", noise(4, 3 * MIB)
    filesystem = create(cluster, kind, name)
    put(cluster, filesystem, "data", content)
    assert cluster.json("backup", tmp_path, name)["added_bytes"] > len(content)
    assert cluster.json("backup", tmp_path, name)["added_bytes"] == 0
    session = Session(cluster, filesystem)
    session.write(b"/data", (MIB, b"changed"))
    if kind == "volume":
        session("commit")
    assert 0 < cluster.json("backup", tmp_path, name)["added_bytes"] < MIB // 8
    assert [backup["id"] for backup in json.loads(atoll("backup", tmp_path, "--list", "--json").stdout)["backups"]] == [1, 2, 3]

    refused(cluster.cli("restore", tmp_path, check=False), "already exists", 2)
    cluster.cli("restore", tmp_path, "--from", 1, "--as", f"old/{name}")
    cluster.cli("restore", tmp_path, name, "--as", f"{name}-new")
    assert get(cluster, f"old/{name}", "data") == content
    assert get(cluster, f"main/{name}-new", "data") == content[:MIB] + b"changed" + content[MIB + 7 :]


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("kind", KINDS)
def test_changes_and_garbage_collection_during_a_backup_do_not_reach_it(cluster, tmp_path, kind):
    name, content = f"busy-{kind}", noise(kind, MIB)
    filesystem = create(cluster, kind, name)
    put(cluster, filesystem, "deep/data", content)

    def change(_):
        put(cluster, filesystem, "deep/data", b"replaced")
        if kind == "volume":
            api(cluster, "POST", f"/filesystems/{filesystem}/prune", json={"keep": 1})
        cluster.cli("gc")

    result = intercepted(cluster, at(b'"list"', change), "backup", tmp_path, name)
    assert result.returncode == 0, result.stderr
    cluster.cli("restore", tmp_path, "--as", f"calm-{kind}")
    assert (get(cluster, f"main/{name}", "deep/data"), get(cluster, f"main/calm-{kind}", "deep/data")) == (b"replaced", content)


def test_a_read_only_token_detects_concurrent_changes(cluster, tmp_path):
    filesystem = create(cluster, "nfs", "scoped")
    create(cluster, "volume", "hidden")
    put(cluster, filesystem, "data", b"before")
    token = api(cluster, "POST", "/tokens", json={"scopes": [{"filesystem": filesystem, "write": False}]}).json()["token"]
    session = Session(cluster, filesystem)
    keep_changing = after_reading(lambda _: session.write(b"/data", (0, b"during")), times=3)
    refused(intercepted(cluster, keep_changing, "backup", tmp_path, token=token), "changed during each of 3 attempts")
    refused(atoll("backup", tmp_path, "--verify", check=False), "no complete backup")
    result = intercepted(cluster, after_reading(lambda _: session.write(b"/data", (0, b"after!"))), "backup", tmp_path, token=token)
    assert result.returncode == 0, result.stderr
    cluster.cli("restore", tmp_path, "--as", "scoped-copy")
    assert get(cluster, "main/scoped-copy", "data") == b"after!"


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_an_interrupted_backup_resumes_and_leaves_no_clone(cluster, tmp_path, number):
    name, content = f"interrupted-{number:d}", noise(6, 4 * MIB)
    put(cluster, create(cluster, "nfs", name), "data", content)

    def interrupt(process):
        refused(cluster.cli("backup", tmp_path, name, check=False), "another backup is writing")
        process.send_signal(number)
        process.wait()

    assert intercepted(cluster, at(b'"read"', interrupt, 6), "backup", tmp_path, name).returncode == -number
    resumed = cluster.json("backup", tmp_path, name)
    assert resumed["id"] == 1
    assert resumed["added_bytes"] < len(content)
    assert not temporaries(cluster)
    atoll("backup", tmp_path, "--verify")


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("tree", ["many", "odd"])
def test_small_files_are_restored_exactly_even_after_a_kill(cluster, tmp_path, kind, tree):
    # A volume's restore commits after 4,096 entries.
    name, files, requests = f"{tree}-{kind}", count(quick=800, long=5_000), []

    def picture(name):
        session = Session(cluster, filesystems(cluster)[f"main/{name}"]["id"])
        return session.flat("/many") if tree == "many" else session.tree()

    session = Session(cluster, create(cluster, kind, name))
    if tree == "many":
        populate_many(session, files)
    else:
        populate_odd(session)
    if kind == "volume":
        session("commit")
    cluster.cli("backup", tmp_path, name)
    expected = picture(name)

    result = intercepted(cluster, lambda _, line, body: requests.append(line), "restore", tmp_path, "--as", f"{name}-copy")
    assert result.returncode == 0, result.stderr
    assert picture(f"{name}-copy") == expected
    if tree == "many":
        assert len(expected) == files
        # Symbolic links are still compared one at a time.
        assert len(requests) < files // 5

    # The first run ends at a batch. The second has written everything, and ends in the comparison.
    batches = sum("op=batch" in line for line in requests)
    for hook in (at(b"op=batch", kill, batches // 2 + 1), at(b"op=read_files", kill)):
        assert intercepted(cluster, hook, "restore", tmp_path, "--as", f"{name}-resumed").returncode == -signal.SIGKILL
        assert f"main/{name}-resumed" not in filesystems(cluster)
    cluster.cli("restore", tmp_path, "--as", f"{name}-resumed")
    assert picture(f"{name}-resumed") == expected
    assert not temporaries(cluster)


def test_a_restore_keeps_replica_counts_and_the_background_commit_interval(cluster, tmp_path):
    wanted = {
        "tuned-volume": {"replicas_per_region": 1, "voter_regions": 1, "copies_per_region": 1, "background_commit_s": 0},
        "tuned-slow": {"replicas_per_region": 5, "voter_regions": 3, "copies_per_region": 2, "background_commit_s": 900},
        "tuned-nfs": {"replicas_per_region": 5, "copies_per_region": 2},
    }
    ids = [create(cluster, "nfs" if name == "tuned-nfs" else "volume", name, **settings) for name, settings in wanted.items()]
    cluster.cli("backup", tmp_path, *wanted)
    for filesystem in ids:
        api(cluster, "DELETE", f"/filesystems/{filesystem}")
    cluster.cli("restore", tmp_path)
    restored = filesystems(cluster)
    assert {name: {key: restored[f"main/{name}"].get(key) for key in settings} for name, settings in wanted.items()} == wanted


@pytest.mark.parametrize("fault", ["killed", "removed", "paused"])
@pytest.mark.long(fault=["removed", "paused"])
def test_an_unavailable_file_system_does_not_cancel_the_others(deploy, tmp_path, fault):
    deployment = deploy(3).start()
    node = deployment.nodes[2]
    # File systems are saved in the order of their names.
    for kind, name, region in [("volume", "before", "region-1"), ("nfs", "down", node.region), ("nfs", "later", "region-1")]:
        put(deployment, create(deployment, kind, name, region=region), "data", name.encode())
    node.process.send_signal(signal.SIGSTOP if fault == "paused" else signal.SIGKILL)
    if fault == "removed":
        deployment.cli("node", "remove", node.name, "--force", "--yes")
        wait_for(lambda: "lost" in [outage["state"] for outage in api(deployment, "GET", "/status").json()["outages"]])

    result = deployment.cli("backup", tmp_path, "--json", check=False)
    assert result.returncode == 1
    assert "error: 'main/down' was not saved" in result.stderr
    report = json.loads(result.stdout)
    assert [saved["name"] for saved in report["filesystems"]] == ["before", "later"]
    [failed] = report["failed"]
    assert (failed["environment"], failed["name"]) == ("main", "down")
    assert failed["cause"] in result.stderr
    if fault == "removed":
        assert f"lost with the removed node {node.name}" in failed["cause"]
    assert not temporaries(deployment)
    for name in ("before", "later"):
        deployment.cli("restore", tmp_path, name, "--as", f"{name}-copy")
        assert get(deployment, f"main/{name}-copy", "data") == name.encode()
    if fault == "paused":
        node.process.send_signal(signal.SIGCONT)
        wait_for(lambda: deployment.cli("nfs", "get", "down", "/data", "-", check=False).stdout == "down")
        complete = deployment.json("backup", tmp_path)
        assert (complete["id"], complete["failed"]) == (2, [])


@pytest.mark.long
@pytest.mark.timeout(3_600)
def test_more_than_512_mib_of_metadata_is_cloned_and_backed_up(deploy, tmp_path):
    deployment, directories, files = deploy().start(), 140, 1_000

    def run(*arguments):
        """Without the time limit of `cli`."""
        variables = {**os.environ, "ATOLL_ENDPOINT": deployment.nodes[0].address, "ATOLL_TOKEN": deployment.token}
        return json.loads(subprocess.check_output([os.environ["ATOLL_BINARY"], *map(str, arguments), "--json"], env=variables))

    filesystem = create(deployment, "nfs", "huge")
    session = Session(deployment, filesystem)
    # Files of 4,096 bytes are stored inline.
    for directory in range(directories):
        session.batch([new_file(b"/%d/%d" % (directory, number), noise(f"{directory}/{number}", 4_096)) for number in range(files)])
    run("nfs", "clone", "huge", "copy")
    copy = Session(deployment, filesystems(deployment)["main/copy"]["id"])
    assert copy("statistics")["files"] == directories * files
    for path in ("/0", f"/{directories - 1}"):
        assert copy.flat(path) == Session(deployment, filesystem).flat(path)
    deployment.cli("nfs", "delete", "copy", "--yes")

    # Without its clone, the backup would read the live tree, and would fail because that keeps changing.
    with ThreadPoolExecutor() as pool:
        running = pool.submit(run, "backup", tmp_path)
        while not wait([running], timeout=1).done:
            with suppress(AssertionError, httpx.TimeoutException):
                put(deployment, filesystem, "changing", os.urandom(8))
    [saved] = running.result()["filesystems"]
    assert saved["files"] - directories * files in (0, 1)
    assert saved["bytes"] >= directories * files * 4_096
    assert run("backup", tmp_path, "--verify") == {"verified": [1]}
    assert not temporaries(deployment)


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("kind", KINDS)
def test_a_killed_restore_shows_no_final_name_and_resumes(cluster, tmp_path, kind):
    names = [f"killed-{kind}-{number}" for number in (1, 2)]
    for name in names:
        filesystem = create(cluster, kind, name)
        for path in ("a", "b/c"):
            put(cluster, filesystem, path, noise(name + path, UNBATCHED))
    cluster.cli("backup", tmp_path, *names)
    for name in names:
        api(cluster, "DELETE", f"/filesystems/{filesystems(cluster)[f'main/{name}']['id']}")

    for hook, published in [(at(b"op=write", kill, 4), 0), (at(b'"killed-', kill, 2), 1)]:
        assert intercepted(cluster, hook, "restore", tmp_path).returncode == -signal.SIGKILL
        assert sum(f"main/{name}" in filesystems(cluster) for name in names) == published
    cluster.cli("restore", tmp_path)
    assert not temporaries(cluster)
    for name, path in itertools.product(names, ("a", "b/c")):
        assert get(cluster, f"main/{name}", path) == noise(name + path, UNBATCHED)


def test_a_restore_names_what_another_one_has_left(cluster, tmp_path):
    put(cluster, create(cluster, "volume", "abandoned"), "a", b"content")
    cluster.cli("backup", tmp_path, "abandoned")
    assert intercepted(cluster, at(b'"abandoned-1"', kill), "restore", tmp_path, "--as", "abandoned-1").returncode == -signal.SIGKILL
    (staging,) = temporaries(cluster)
    warned = cluster.cli("restore", tmp_path, "--as", "abandoned-2").stderr
    assert staging.removeprefix("main/") not in cluster.cli("restore", tmp_path, "--as", "abandoned-1").stderr
    assert staging.removeprefix("main/") in warned


@pytest.mark.parametrize(
    ("operation", "right", "wrong"),
    [("write", b"content", b"garbled"), ("batch", b"content", b"garbled"), ("batch", b'"owner":12345', b'"owner":54321')],
    ids=["write", "batch", "attributes"],
)
def test_a_restore_that_is_corrupted_in_transit_is_not_published(cluster, tmp_path, operation, right, wrong):
    def corrupt(_process, line, body):
        return body.replace(right, wrong) if f"op={operation}" in line else None

    name = f"transit-{operation}-{len(right)}"
    session = Session(cluster, create(cluster, "volume", name))
    session.write(b"/data", (0, noise(7, UNBATCHED if operation == "write" else 10_000) + b"content"))
    session("set_attributes", path="/data", owner=12345)
    session("commit")
    cluster.cli("backup", tmp_path, name)
    before = set(filesystems(cluster))
    result = intercepted(cluster, corrupt, "restore", tmp_path, "--as", f"{name}-copy")
    refused(result, "failed verification")
    assert set(filesystems(cluster)) == before


def test_a_bad_backup_is_refused_and_changes_nothing(cluster, tmp_path):
    put(cluster, create(cluster, "volume", "fragile"), "data", noise(8, 10_000))
    cluster.cli("backup", tmp_path, "fragile")
    before = set(filesystems(cluster))
    chunk, marker = objects(tmp_path)[-1], tmp_path / "atoll-backup.json"
    for path, change, text in [
        (chunk, lambda content: content[::-1], "does not match its SHA-256"),
        (objects(tmp_path)[0], None, "is missing"),
        (tmp_path / "backups/1", lambda content: content.replace(b"fragile", b"sturdy"), "backup 1 is damaged"),
        (marker, lambda content: content.replace(b'"version": 1', b'"version": 4'), "upgrade atoll"),
        (marker, None, "not an Atoll backup"),
    ]:
        content = path.read_bytes()
        path.write_bytes(change(content)) if change else path.unlink()
        refused(cluster.cli("restore", tmp_path, "--as", "untouched/copy", check=False), text)
        refused(atoll("backup", tmp_path, "--verify", check=False), text)
        path.write_bytes(content)
    refused(cluster.cli("restore", tmp_path, "--from", 9, check=False), "no backup 9")
    refused(cluster.cli("restore", tmp_path, "absent", check=False), "not in backup 1")
    refused(cluster.cli("restore", tmp_path, "--as", "untouched/a b", check=False), "invalid name", 2)
    refused(cluster.cli("backup", tmp_path / "objects", "fragile", check=False), "neither empty nor an Atoll backup")
    refused(cluster.cli("backup", tmp_path / "new", "absent", check=False), "no such file system")
    assert not (tmp_path / "new").exists()
    assert set(filesystems(cluster)) == before
    assert "untouched" not in api(cluster, "GET", "/environments").text

    chunk.write_bytes(b"rot")
    cluster.cli("backup", tmp_path, "fragile")
    assert json.loads(atoll("backup", tmp_path, "--verify", "--json").stdout) == {"verified": [2, 1]}


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long(kind="nfs")
def test_exceeded_quotas_are_restored_even_after_an_interruption(cluster, tmp_path, kind):
    name, copy = f"full-{kind}", f"refilled-{kind}"
    filesystem = create(cluster, kind, name)
    for path in ("a", "b"):
        put(cluster, filesystem, path, noise(path, 10_000))
    cluster.cli(kind, "configure", name, "--quota-bytes", 5000, "--quota-files", 1)
    cluster.cli("backup", tmp_path, name)
    before_rename = at(f'"{copy}"'.encode(), kill)
    assert intercepted(cluster, before_rename, "restore", tmp_path, "--as", copy).returncode == -signal.SIGKILL
    (staging,) = temporaries(cluster)
    left = quota(cluster, staging.removeprefix("main/"))
    # The resumed run has to write this file again, despite the quota.
    api(cluster, "DELETE", f"/filesystems/{filesystems(cluster)[staging]['id']}/files/b")
    cluster.cli("restore", tmp_path, "--as", copy)
    assert left == quota(cluster, copy) == (5000, 1)
    assert get(cluster, f"main/{copy}", "b") == noise("b", 10_000)


def test_no_clone_reads_in_place_and_detects_changes(cluster, tmp_path):
    filesystem = create(cluster, "nfs", "in-place")
    put(cluster, filesystem, "data", b"before")
    seen = []

    def change(_):
        seen.extend(temporaries(cluster))
        put(cluster, filesystem, "data", b"after")

    result = intercepted(cluster, after_reading(change), "backup", tmp_path, "in-place", "--no-clone")
    assert (result.returncode, result.stderr, seen) == (0, "", [])
    cluster.cli("restore", tmp_path, "--as", "in-place-copy")
    assert get(cluster, "main/in-place-copy", "data") == b"after"


def test_a_restore_names_what_only_earlier_backups_hold(cluster, tmp_path):
    ids = [create(cluster, "volume", name) for name in ("earlier", "newest")]
    cluster.cli("backup", tmp_path, "earlier", "newest")
    cluster.cli("backup", tmp_path, "newest")
    for filesystem in ids:
        api(cluster, "DELETE", f"/filesystems/{filesystem}")
    warning = f"warning: 'main/earlier' is not in backup 2; to restore it, run `atoll restore {tmp_path} main/earlier --from 1`\n"
    assert cluster.cli("restore", tmp_path).stderr == warning
    assert cluster.cli("restore", tmp_path, "main/earlier", "--from", 1).stderr == ""
    assert cluster.cli("restore", tmp_path, "newest", "--as", "newest-named").stderr == ""
