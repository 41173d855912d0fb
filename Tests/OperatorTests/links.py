"""Deployments whose links between regions can be slowed and cut."""

import itertools
import struct

from clusters import wait_for
from regional import Regions
from runbooks import replica

ROUND_TRIP_MS = 20


def _string(text):
    return struct.pack(">I", len(text)) + text.encode() + bytes(-len(text) % 4)


class LinkedRegions(Regions):
    """Running nodes receive the link rules over HTTP, and starting nodes read them from a file."""

    def __init__(self, directory, regions, **limits):
        self.regions = sorted(set(regions))
        self.pairs = list(itertools.combinations(self.regions, 2))
        #: Mbit/s by pair of regions. Other links are unlimited.
        self.rates = {}
        self.cuts = set()
        self.rules_file = directory / "links.xdr"
        super().__init__(directory, regions, **limits)
        self._apply()

    def _config(self, node, seeds):
        return super()._config(node, seeds) | {"link_rules_file": str(self.rules_file), "http": {"allow_faults": True}}

    @property
    def running(self):
        return [node for node in self.nodes if node.is_running]

    def slow(self, pairs, mbit_per_s):
        """Limits these links, and no others."""
        self.rates = dict.fromkeys(pairs, mbit_per_s)
        self._apply()

    def cut(self, pairs):
        """Cuts these links, and no others."""
        self.cuts = set(pairs)
        self._apply()

    def heal(self):
        self.rates, self.cuts = {}, set()
        self._apply()

    def _apply(self):
        """The encoding is in docs/formats/wire.md#link-rules."""
        rules = struct.pack(">IQqI", 1, 0, 15 * 10**9, 2 * len(self.pairs))
        for pair in self.pairs:
            rule = struct.pack(">qqdQQII", ROUND_TRIP_MS * 10**6 // 2, 0, 0, 0, self.rates.get(pair, 0) * 125_000, pair in self.cuts, False)
            for source, target in (pair, reversed(pair)):
                rules += _string(source) + _string(target) + rule
        rules += struct.pack(">I", 0)
        self.rules_file.write_bytes(rules)
        for node in self.running:
            api = self.api(node)
            with api.http:
                api("PUT", "/faults/links", content=rules, headers={"content-type": "application/octet-stream"})

    def has_moved(self, volume, regions):
        """Whether these regions have a replica of the volume, and all others have deleted theirs."""
        return {node.region for node in self.running if replica(self, node, volume)} == set(regions)

    def move(self, volume, regions):
        """Changes a volume's regions, and waits for the end of the move."""
        self.cli("volume", "regions", volume, "--replicate-to", ",".join(regions), "--wait", node=self.running[0])
        wait_for(lambda: self.has_moved(volume, regions), timeout=120)
