"""Upgrades a cluster from RELEASED_ATOLL to ATOLL_BINARY while a volume returns to a former region. `make test-upgrade` runs it."""

import contextlib
import os

import pytest

from clusters import wait_for
from ledger import Ledger, verify, wait_for_writes, writing
from links import LinkedRegions
from regional import MIB
from runbooks import replica

#: At this rate, a full append takes longer than an election timeout.
SLOW_MBIT_PER_S = 5


def restart(world, node):
    node.process.terminate()
    assert node.process.wait(timeout=60) == 0, node.log
    world.restart(node)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("order", ["abc", "cba"], ids=["target-first", "source-first"])
def test_an_upgrade_during_a_move_keeps_every_acknowledged_write(tmp_path, monkeypatch, order):
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as released:
            released.setenv("ATOLL_BINARY", os.environ["RELEASED_ATOLL"])
            world = LinkedRegions(tmp_path, "abc")
            target, source, _ = world.nodes
            # The released version can lose data if the log returns over a slow link. So the chunks delay its move, by up to 8 minutes.
            target.config["limits"]["repair_bytes_per_s"] = 64 << 10
            stack.enter_context(world)

            def levels(field):
                return {world.get(node, "/v1/status").json()[field] for node in world.nodes}

            [old_level] = levels("supported_feature_level")
            # The released version deletes a replica of each. One returns during the upgrade, and the other after it.
            during = Ledger(world, "volume", "during", "--replicate-to", "a")
            after = Ledger(world, "volume", "after", "--replicate-to", "c")
            volumes = [during, after]
            ledgers = [*volumes, Ledger(world, "nfs", "share", "--primary", "a")]
            # A move puts a configuration into the log. The returning replica then spends several appends under it, as a voter.
            world.move(after.id, "a")
            for volume in volumes:
                volume.fill_log(target)
                world.move(volume.id, "b")
            during.put_directory(source, 128, MIB // 4)
            world.cli("volume", "regions", during.id, "--replicate-to", "a")
            applied = replica(world, source, during.id)["applied_index"]
            wait_for(lambda: (replica(world, target, during.id) or {}).get("applied_index", 0) >= applied)

        with writing(world, ledgers):
            wait_for_writes(ledgers)
            for region in order:
                restart(world, *world.members(region))
                wait_for_writes(ledgers)
                assert world.json("volume", "regions", during.id)["changing"], "the move ended before the upgrade"
            [level] = levels("supported_feature_level")
            assert level > old_level, "RELEASED_ATOLL is not an earlier release"
            wait_for(lambda: levels("feature_level") == {level})
            del target.config["limits"]["repair_bytes_per_s"]
            restart(world, target)
            wait_for(lambda: not world.json("volume", "regions", during.id)["changing"] and world.has_moved(during.id, "a"), timeout=120)

            world.move(during.id, "b")
            world.slow(world.pairs, SLOW_MBIT_PER_S)
            for volume in volumes:
                world.move(volume.id, "a")
            world.heal()
            for volume in volumes:
                world.move(volume.id, "abc")
            wait_for_writes(ledgers)
        verify(world, ledgers)
