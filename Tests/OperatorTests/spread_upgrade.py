"""Content that OLD_ATOLL kept on a volume's replicas spreads over their region after an upgrade. `make test-upgrade` runs it."""

import contextlib
import os

from clusters import wait_for
from regional import MIB, NumberedFiles, Regions

SPREAD_LEVEL = 10


def test_old_content_spreads_and_survives_collection(tmp_path, monkeypatch):
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as old:
            old.setenv("ATOLL_BINARY", os.environ["OLD_ATOLL"])
            world = stack.enter_context(Regions(tmp_path, "aaaaa", cache_bytes=16 * MIB))
        files = NumberedFiles(world, 4 * MIB)
        # The first release does not forward requests to a node with a replica.
        record = world.api(world.nodes[0])("GET", files.url).json()
        replicas = [node for node in world.nodes if node.id in record["voters"] + record["learners"]]
        files.add(12, replicas)
        assert world.stored().count(0) == 2, "OLD_ATOLL already spreads content"
        for node in world.nodes:
            assert world.cli("volume", "create", "early", "--replicate-to", "a", check=False).returncode in (1, 2)
            node.process.terminate()
            assert node.process.wait(timeout=60) == 0, node.log
            world.restart(node)
            files.add(1, replicas)
        wait_for(lambda: all(world.get(node, "/v1/status").json()["feature_level"] >= SPREAD_LEVEL for node in world.nodes))
        assert [each["name"] for each in world.json("volume", "list")["filesystems"]] == ["data"]
        world.collect_until(files.is_spread)
        files.verify(world.nodes[0])
        world.nodes[0].kill()
        files.verify(world.nodes[-1])
