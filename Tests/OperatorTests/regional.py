"""Deployments with chosen regions, and ways to see where their bytes are."""

import contextlib
import random
import re

from clusters import wait_for
from deployments import Deployment
from http_api import API

MIB = 1 << 20


class Regions(Deployment):
    """Runs for the length of a `with` block, with one node for each of `regions`. `limits` configure every node."""

    def __init__(self, directory, regions, **limits):
        self.limits = limits
        super().__init__(directory, len(regions))
        for node, region in zip(self.nodes, regions, strict=True):
            node.region = node.config["node"]["region"] = node.config["bootstrap"][node.id - 1]["region"] = region

    def _config(self, node, seeds):
        return super()._config(node, seeds) | {"limits": dict(self.limits)}

    def __enter__(self):
        try:
            self.start().wait_for_members()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *exception):
        self.kill()

    def api(self, node):
        return API(node.address, self.token)

    def members(self, region):
        return [node for node in self.nodes if node.region == region]

    def wait_for_members(self):
        def sees_all(node):
            return [each["status"] for each in self.get(node, "/v1/members").json()["members"]] == ["alive"] * len(self.nodes)

        wait_for(lambda: all(map(sees_all, self.nodes)))

    def restart(self, node):
        node.kill()
        node.start()
        wait_for(node.is_ready)
        self.wait_for_members()

    def corrupt_everywhere(self, data, besides=None):
        """Damages every copy of the chunk that begins with `data`, but that of one node, while the nodes are down."""
        self.kill()
        for path in (path for node in self.nodes if node is not besides for path in node.directory.rglob("*") if path.is_file()):
            if (offset := path.read_bytes().find(data[500:540])) >= 0:
                with path.open("r+b") as pack:
                    pack.seek(offset)
                    pack.write(bytes(40))
        self.start().wait_for_members()

    def metric(self, node, name):
        return float(wait_for(lambda: re.search(rf"^atoll_{name} (\S+)$", self.get(node, "/metrics").text, re.MULTILINE))[1])

    def stored(self, nodes=None):
        """The bytes in each node's chunk store."""
        return [self.metric(node, "chunk_raw_bytes") for node in nodes or self.nodes]

    def received(self, region):
        """The bytes that a region's nodes have received from other regions since they started, on both lanes."""
        text = "".join(self.get(node, "/metrics").text for node in self.members(region))
        links = re.findall(r'^atoll_link_bytes_in_total\{.*region="(.+?)".*\} (\S+)$', text, re.MULTILINE)
        return sum(float(count) for source, count in links if source != region)

    def collect_until(self, condition):
        wait_for(lambda: self.cli("gc") and condition(), timeout=240)


def found_on(node, markers):
    """The markers that occur in a node's data directory or its log."""
    found = set()
    for path in node.directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            content = path.read_bytes()
            found |= {marker for marker in markers if marker in content}
    return found


class NumberedFiles:
    """A new volume of incompressible files, whose content follows from their numbers."""

    def __init__(self, world, file_size):
        self.world, self.file_size, self.count = world, file_size, 0
        self.url = world.api(world.nodes[0]).create("data", replicas_per_region=3)

    @property
    def size(self):
        return self.count * self.file_size

    def add(self, count, nodes=None):
        """Writes through each of `nodes` in turn, by default all."""
        nodes = nodes or self.world.nodes
        for _ in range(count):
            node = nodes[self.count % len(nodes)]
            self.world.api(node)("PUT", f"{self.url}/files/{self.count}", content=self._content(self.count))
            self.count += 1

    def verify(self, node):
        api = self.world.api(node)
        for number in range(self.count):
            assert api("GET", f"{self.url}/files/{number}").content == self._content(number), number

    def is_spread(self):
        """Whether the nodes have two copies in all, and each about an equal share."""
        stored = self.world.stored()
        return sum(stored) == 2 * self.size and all(0.6 < each * len(stored) / sum(stored) < 1.4 for each in stored)

    def _content(self, number):
        return random.Random(number).randbytes(self.file_size)
