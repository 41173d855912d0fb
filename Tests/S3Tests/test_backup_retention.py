"""`atoll backup --keep` and `--forget`, in a directory and in a bucket."""

import json
import os
import pty
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from bucket_nodes import MIB, Files
from clusters import wait_for
from deployments import atoll
from servers import Proxy

KIB = 1 << 10


class Store:
    """A place for backups. Only `back_up` uses a cluster."""

    def back_up(self, files, *options):
        return files.deployment.json("backup", self.location, *options, variables=self.variables)

    def fill(self, files, count):
        """Makes backups that share /first. Each has a /changing of its own, of 256 KiB."""
        for _ in range(count):
            files.put("/changing", 256 * KIB, "--force")
            self.back_up(files)

    def cli(self, *options, **others):
        return atoll("backup", self.location, *options, variables=self.variables, **others)

    def json(self, *options):
        return json.loads(self.cli(*options, "--json").stdout)

    def verified(self):
        return sorted(self.json("--verify")["verified"])

    def object_bytes(self):
        return sum(size for key, size in self.listing().items() if key.startswith(("objects/", "slices/")))


class Directory(Store):
    def __init__(self, path):
        self.location, self.variables = path, {}

    def listing(self):
        return {str(path.relative_to(self.location)): path.stat().st_size for path in self.location.rglob("*") if path.is_file()}

    def write(self, key, content):
        (self.location / key).parent.mkdir(parents=True, exist_ok=True)
        (self.location / key).write_bytes(content)

    def delete(self, key):
        (self.location / key).unlink()


class Bucket(Store):
    def __init__(self, server):
        self.server, self.name = server, server.make_bucket()
        self.location, self.variables = f"s3://{self.name}/nightly", server.variables

    def listing(self):
        """Without deletion.json, which every deleting run writes."""
        found = self.server.objects(self.name)
        return {key.removeprefix("nightly/"): size for key, size in found.items() if key != "nightly/deletion.json"}

    def write(self, key, content):
        self.server.client.put_object(Bucket=self.name, Key=f"nightly/{key}", Body=content)

    def delete(self, key):
        self.server.client.delete_object(Bucket=self.name, Key=f"nightly/{key}")


@pytest.fixture(params=["directory", "minio", pytest.param("garage", marks=pytest.mark.long)])
def store(request, tmp_path):
    return Directory(tmp_path / "backups") if request.param == "directory" else Bucket(request.getfixturevalue(request.param))


@pytest.fixture
def files(files):
    files.put("/first", 256 * KIB)
    return files


@pytest.mark.long
def test_keep_and_forget_free_only_what_no_backup_needs(files, store, tmp_path):
    # Small files share chunks, so the backups have slice objects and an index of them.
    (tmp_path / "small").mkdir()
    for number in range(3):
        (tmp_path / f"small/{number}").write_bytes(os.urandom(10 * KIB))
    files.cli("put", tmp_path / "small", "/small")
    store.fill(files, 2)
    second = dict(files.digests)
    store.fill(files, 2)
    unknown = ["notes.txt", "backups/notes", "objects/notes", "objects/ab/notes", f"objects/00/{'f' * 64}", f"slices/ff/{'f' * 64}.old"]
    for key in unknown:
        store.write(key, b"not from atoll")

    for options, forgotten, remaining in [(["--forget", 3], [3], [1, 2, 4]), (["--keep", 2], [1], [2, 4])]:
        before = store.object_bytes()
        result = store.json(*options, "--yes")
        assert result == {"forgotten": forgotten, "freed_bytes": before - store.object_bytes()}
        assert 256 * KIB <= result["freed_bytes"] < 300 * KIB
        assert store.verified() == remaining
    assert store.listing().keys() >= set(unknown)
    assert store.json("--keep", 2) == {"forgotten": [], "freed_bytes": 0}
    added = store.back_up(files)
    assert (added["id"], added["added_bytes"]) == (5, 0)

    files.restore_and_verify(store.location, "--from", 4, variables=store.variables)
    files.digests = second
    files.restore_and_verify(store.location, "--from", 2, variables=store.variables)


@pytest.mark.long(store="minio")
def test_last_backup_of_a_missing_file_system_is_kept(files, store):
    gone = Files(files.deployment, "nfs")
    gone.put("/file", MIB)
    store.fill(files, 2)
    gone.cli("delete", "--yes")
    store.fill(files, 2)
    assert store.json("--keep", 1, "--yes")["forgotten"] == [1, 3]
    files.deployment.cli("restore", store.location, gone.name, "--from", 2, variables=store.variables)
    gone.verify()
    gone.cli("delete", "--yes")
    assert store.json("--forget", 2, "--yes")["freed_bytes"] > MIB
    assert store.verified() == [4]


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("part", ["manifest", "page", "chunk", "truncated"])
@pytest.mark.long(store="minio", part=["manifest", "page", "truncated"])
@pytest.mark.long(store="directory", part="chunk")
def test_damaged_remaining_backup_prevents_all_deletion(files, store, part):
    store.fill(files, 1)
    first = store.listing()
    store.fill(files, 1)
    second = store.listing()
    page, *_, chunk = sorted((key for key in second.keys() - first.keys() if key.startswith("objects/")), key=second.get)
    store.fill(files, 1)
    if part == "chunk":
        store.delete(chunk)
    else:
        store.write({"manifest": "backups/2", "page": page, "truncated": chunk}[part], b"rot")
    before = store.listing()
    for options in (["--forget", 1], ["--keep", 2]):
        result = store.cli(*options, "--yes", check=False)
        assert result.returncode == 1
        assert "backup 2 is damaged" in result.stderr
        assert "--forget 2" in result.stderr
        assert store.listing() == before
    assert store.json("--keep", 1, "--forget", 2, "--yes")["forgotten"] == [1, 2]
    assert store.verified() == [3]


@pytest.mark.long
def test_deletion_needs_confirmation_and_valid_input(files, store):
    def answering(text):
        keyboard, terminal = pty.openpty()
        with open(keyboard, "r+b", 0) as user, open(terminal, "r+b", 0):
            user.write(text)
            command = [os.environ["ATOLL_BINARY"], "backup", store.location, "--keep", "1"]
            result = subprocess.run(command, env=os.environ | store.variables, stdin=terminal, stderr=terminal, timeout=180)
            os.write(terminal, b"END")
            screen = b""
            while not screen.endswith(b"END"):
                screen += user.read(4096)
        assert f"Delete backups 1, 2 from {store.location}? [y/N]" in screen.decode()
        return result.returncode

    store.fill(files, 3)
    before = store.listing()
    for options, code, message in [
        ("--keep 1", 2, "add --yes"),
        ("--forget 1 --json", 2, "add --yes"),
        ("--yes --keep 0", 2, "at least 1"),
        ("--yes --keep all", 2, "--keep"),
        ("--yes --forget newest", 2, "--forget"),
        ("--yes --forget 1 --forget 9", 1, "no backup 9"),
        ("--yes --forget 1 --forget 2 --forget 3", 1, "no backup would remain"),
        (f"--yes --keep 1 {files.name}", 2, "take no names"),
        ("--yes --keep 1 --env main", 2, "take no names"),
        ("--yes --forget 1 --list", 2, "take no names"),
        ("--yes --forget 1 --verify", 2, "take no names"),
    ]:
        result = store.cli(*options.split(), check=False, stdin=subprocess.DEVNULL)
        assert (result.returncode, message in result.stdout + result.stderr) == (code, True), (options, result)
    mistyped = atoll("backup", f"{store.location}/typo", "--keep", 1, "--yes", variables=store.variables, check=False)
    assert "that `atoll backup` wrote" in mistyped.stderr
    assert answering(b"\n") == 1
    assert store.listing() == before
    assert answering(b"y\n") == 0
    assert store.verified() == [3]


@pytest.mark.parametrize("number", [1, 2])
@pytest.mark.long(number=1)
def test_interrupted_forget_can_be_repeated(files, minio, proxy, number):
    store = Bucket(minio)
    store.fill(files, 2)
    size = store.object_bytes()
    proxy.hold = lambda method, path: method == "DELETE" and "/objects/" in path
    command = [os.environ["ATOLL_BINARY"], "backup", store.location, "--forget", str(number), "--yes"]
    with subprocess.Popen(command, env=os.environ | proxy.variables) as deleting:
        try:
            wait_for(proxy.holding.is_set)
        finally:
            deleting.kill()
    assert store.verified() == [3 - number]
    proxy.release()

    assert store.json("--forget", number, "--yes")["forgotten"] == [number]
    assert store.object_bytes() <= size - 256 * KIB
    assert "deleting.json" not in store.listing()
    assert f"no backup {number}" in store.cli("--forget", number, "--yes", check=False).stderr


def test_a_number_is_not_reused_before_its_deletion_has_ended(files, tmp_path):
    store = Directory(tmp_path / "backups")
    store.fill(files, 2)
    store.write("deleting.json", b"[2]")
    store.delete("backups/2")
    assert store.back_up(files)["id"] == 3
    store.cli("--forget", 2, "--yes")
    assert store.verified() == [1, 3]


@pytest.mark.long
@pytest.mark.parametrize("where", ["here", "elsewhere"])
def test_interrupted_deletion_blocks_other_machines_until_it_is_repeated(files, minio, machine, where):
    store, remote = Bucket(minio), machine.serve(Proxy, minio)
    store.fill(files, 2)
    remote.hold = lambda method, path: method == "DELETE"
    deleting = machine.start("backup", store.location, "--keep", 1, "--yes", variables=remote.variables)
    wait_for(remote.holding.is_set)
    deleting.kill()
    deleting.wait()
    remote.release()

    before, size = store.listing(), store.object_bytes()
    blocked = files.deployment.cli("backup", store.location, variables=store.variables, check=False)
    assert blocked.returncode == 1
    assert "old backups are being deleted" in blocked.stderr
    assert "--keep N" in blocked.stderr
    assert store.listing() == before
    assert store.verified() == [2]

    run, server = (atoll, minio) if where == "here" else (machine.atoll, remote)
    run("backup", store.location, "--keep", 1, variables=server.variables)
    assert store.object_bytes() <= size - 256 * KIB
    assert store.back_up(files)["id"] == 3
    assert store.verified() == [2, 3]


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("folder", ["objects", "backups"])
def test_deletion_on_another_machine_fails_a_running_backup(files, minio, proxy, machine, folder):
    store, remote = Bucket(minio), machine.serve(Proxy, minio)
    store.fill(files, 2)
    files.put("/changing", 256 * KIB, "--force")
    proxy.hold = lambda method, path: method == "PUT" and f"/{folder}/" in path
    with ThreadPoolExecutor() as pool:
        running = pool.submit(files.deployment.cli, "backup", store.location, variables=proxy.variables, check=False)
        try:
            wait_for(proxy.holding.is_set)
            assert "another backup is writing" in store.cli("--keep", 1, "--yes", check=False).stderr
            machine.atoll("backup", store.location, "--keep", 1, "--yes", variables=remote.variables)
        finally:
            proxy.release()
    result = running.result()
    assert result.returncode == 1
    assert "another machine has deleted old backups meanwhile" in result.stderr
    if folder == "objects":
        assert "no backup was recorded" in result.stderr
        assert store.verified() == [2]
    else:
        # The deleting run has seen the new manifest, and has kept only that one.
        assert "backups/3" in store.listing(), result.stderr
        assert "backup 3 may be damaged" in result.stderr
        assert store.verified() == [3]
    store.back_up(files)
    files.restore_and_verify(store.location, variables=store.variables)
