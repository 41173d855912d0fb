"""File systems with enough records for stored pages, and observations of their Raft snapshots."""

import json
import random
import tempfile
from pathlib import Path

import httpx

from clusters import PLAIN_HTTP, wait_for
from deployments import atoll
from ledger import content
from runbooks import replica

#: The first half of a tree is this many copies of one uploaded directory. The second half is a copy of the first.
COPIES = 16


class LargeTree:
    """A new file system, and the files that it must have. Most are copies, which take little time to write."""

    def __init__(self, world, kind, name, **fields):
        self.world, self.kind, self.name = world, kind, name
        self.id = world.api(world.nodes[0]).create(name, kind, **fields).removeprefix("/filesystems/")
        #: Content by absolute path.
        self.files = {}

    def write_first_half(self, total):
        """Uploads a directory in which one file is stored in chunks, and the others inline. Then copies it."""
        files = {f"file-{number}": content(f"file-{number}", 40 if number else 20_000) for number in range(total // (2 * COPIES))}
        with tempfile.TemporaryDirectory(dir=self.world.directory) as local:
            for name, data in files.items():
                Path(local, name).write_bytes(data)
            self.world.cli(self.kind, "put", self.name, local, "/first/0")
        self.files |= {f"/first/0/{name}": data for name, data in files.items()}
        for number in range(1, COPIES):
            self.copy("/first/0", f"/first/{number}")

    def write_second_half(self):
        self.copy("/first", "/second")

    def copy(self, source, target):
        self.world.cli(self.kind, "cp", "-r", self.name, source, target)
        self.files |= {target + path.removeprefix(source): data for path, data in self.files.items() if path.startswith(f"{source}/")}

    def put(self, path, text):
        self.world.cli(self.kind, "put", self.name, "-", path, "--force", input=text)
        self.files[path] = text.encode()

    def remove(self, directory):
        self.world.cli(self.kind, "rm", "-r", self.name, directory)
        self.files = {path: data for path, data in self.files.items() if not path.startswith(f"{directory}/")}


def check_files(world, node, filesystem, files, **query):
    """Compares every path and size, and a sample of the content. Returns the listing, with all attributes."""
    api, url = world.api(node), f"/filesystems/{filesystem}"
    with api.http:
        entries = [entry for page in api.pages(f"{url}/tree/", limit=10_000, **query) for entry in page["entries"]]
        sizes = {entry["path"]: entry["size"] for entry in entries if entry["type"] == "file"}
        wrong = sizes.items() ^ {(path, len(data)) for path, data in files.items()}
        assert not wrong, f"{len(wrong)} entries differ on {node.name}, such as {sorted(wrong)[:3]}"
        for path in [max(files, key=sizes.get), *random.Random(len(files)).sample(list(files), min(30, len(files)))]:
            assert api("GET", f"{url}/files{path}", **query).content == files[path], path
    return entries


def segments(node):
    return sorted(node.directory.glob("data/snapshots/pages/*.pages"))


def snapshots(world, node, filesystem):
    """The Raft snapshots of the node's replica, as (log index, whether it is a manifest of pages)."""
    found = []
    for path in node.directory.glob(f"data/snapshots/{replica(world, node, filesystem)['group']}/*.snap"):
        result = atoll("inspect", path, "--json", check=False)
        # A newer snapshot may have replaced it.
        if path.exists():
            assert result.returncode == 0, result.stderr
            details = json.loads(result.stdout)["pieces"][0]["details"]
            [index] = (int(detail.removeprefix("index ")) for detail in details if detail.startswith("index "))
            found.append((index, "manifest of pages" in details))
    return found


def wait_for_pages(world, node, filesystem, after=0):
    """Waits until the replica's only snapshot is a manifest, with a log index above `after`."""
    wait_for(lambda: [(index > after, is_paged) for index, is_paged in snapshots(world, node, filesystem)] == [(True, True)], timeout=120)


def wait_until_loaded(node):
    wait_for(lambda: node.is_ready() and httpx.get(f"http://{node.address}/readyz", timeout=60, **PLAIN_HTTP).is_success, timeout=120)


def kill_and_restart_all(world):
    world.kill()
    world.start().wait_for_members()
    wait_for(lambda: {row["state"] for row in world.json("status")["nodes"]} == {"ready"}, timeout=120)
    for node in world.nodes:
        assert "loading" not in httpx.get(f"http://{node.address}/readyz", timeout=60, **PLAIN_HTTP).text
        wait_until_loaded(node)
