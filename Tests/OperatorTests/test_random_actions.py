"""Random operator actions and faults under writers lose no acknowledged write.

The seed alone determines the actions. Their timing against the writers and the cluster's own work differs between runs.
"""

import itertools
import os
import random
import time

import pytest

from clusters import wait_for
from ledger import Ledger, verify, wait_for_writes, writing
from links import LinkedRegions

REGIONS = "abc"
PAIRS = list(itertools.combinations(REGIONS, 2))
#: Drawn without replacement and then refilled, so that even a short run has every kind of action.
DECK = ["move"] * 3 + ["slow", "cut", "kill", "restart", "join", "remove"]
MOST_NODES = 6
#: The region in which the logs are filled.
HOME = "a"

# Read on import, before the ATOLL_ variables are removed.
# The quick seed returns the volume to HOME over a slow link, which loses writes on 3f1ecfda. Check that again after changing `Plan`.
SEEDS = [int(seed) for seed in os.environ.get("ATOLL_ACTION_SEEDS", "1 2 3 4 5 6").split()]
LENGTH = int(os.environ.get("ATOLL_ACTIONS", 4 * len(DECK)))


class Plan:
    """Draws `steps`, each a method of `Operator` with its arguments. A cut or a dead node may last through the following actions."""

    def __init__(self, seed, length):
        self.random = random.Random(seed)
        self.founders = self.random.choice(["abc", "abc", "aaabc"])
        self.nodes = dict(enumerate(self.founders, 1))
        self.ids = itertools.count(len(self.nodes) + 1)
        self.history = [HOME]
        self.dead, self.is_cut = None, False
        self.steps = []
        decks = (self.random.sample(DECK, len(DECK)) for _ in itertools.count())
        for action in itertools.islice(itertools.chain.from_iterable(decks), length):
            getattr(self, action)()
            self.steps.append(("pause", self.random.choice([0.2, 0.5, 1, 2])))
            if self.random.random() < 0.6:
                self.end_outages()
        self.end_outages()

    def end_outages(self):
        if self.is_cut:
            self.steps.append(("cut", []))
        if self.dead:
            self.steps.append(("start", self.dead))
        self.dead, self.is_cut = None, False

    def move(self):
        """Prefers a return to former regions, whose nodes have deleted their replicas."""
        present = self.history[-1]
        former = [regions for regions in self.history if not set(regions) <= set(present)]
        others = [regions for regions in [*REGIONS * 3, *map("".join, PAIRS), REGIONS] if regions != present]
        self.history.append(self.random.choice(former if former and self.random.random() < 0.7 else others))
        if self.random.random() < 0.7:
            self.end_outages()
            self.steps.append(("move", self.history[-1]))
        else:
            self.steps.append(("begin_move", self.history[-1]))

    def links(self):
        """One link, or those of one region."""
        region = self.random.choice(REGIONS)
        return self.random.choice([[self.random.choice(PAIRS)], [pair for pair in PAIRS if region in pair]])

    def slow(self):
        """Lasts until the next such action. At the lower rates, a full append takes longer than an election timeout."""
        self.steps.append(("slow", self.random.choice([PAIRS, PAIRS, self.links()]), self.random.choice([5, 5, 8, 40])))

    def cut(self):
        self.is_cut = True
        self.steps.append(("cut", self.links()))

    def kill(self):
        if self.dead:
            self.end_outages()
        self.dead = self.random.choice(list(self.nodes))
        self.steps.append(("kill", self.dead))

    def restart(self):
        self.steps.append(("restart", self.random.choice([node for node in self.nodes if node != self.dead])))

    def join(self):
        if len(self.nodes) == MOST_NODES:
            self.remove()
        self.end_outages()
        region = self.nodes[next(self.ids)] = self.random.choice(REGIONS)
        self.steps.append(("join", region))

    def remove(self):
        """A drain may wait for a replacement unless the region keeps as many nodes as it began with."""
        if len(self.nodes) == len(self.founders):
            self.join()
        self.end_outages()
        regions = list(self.nodes.values())
        node = self.random.choice([node for node, region in self.nodes.items() if regions.count(region) > self.founders.count(region)])
        del self.nodes[node]
        self.steps.append(("remove", node))


class Operator:
    """Executes steps. Every command must succeed, except that of `begin_move`, which may meet an outage."""

    def __init__(self, world, volume):
        self.world, self.volume = world, volume
        self.cut, self.slow, self.pause = world.cut, world.slow, time.sleep
        self.stopped = set()

    def perform(self, steps):
        began = time.monotonic()
        for action, *arguments in steps:
            print(f"{time.monotonic() - began:6.1f} s  {action}", *arguments, flush=True)
            getattr(self, action)(*arguments)
            for node in self.world.nodes:
                assert node.is_running or node.id in self.stopped, f"{node.name} has exited:\n{node.log[-4000:]}"

    def wait_for_members(self):
        """Commands refuse nodes and regions that gossip still considers dead."""

        def alive(node):
            return {each["id"] for each in self.world.get(node, "/v1/members").json()["members"] if each["status"] == "alive"}

        running = self.world.running
        wait_for(lambda: all(alive(node) >= {each.id for each in running} for node in running))

    def move(self, regions):
        self.wait_for_members()
        self.world.move(self.volume, regions)

    def begin_move(self, regions):
        command = ["volume", "regions", self.volume, "--replicate-to", ",".join(regions), "--timeout", 3]
        result = self.world.cli(*command, node=self.world.running[0], check=False)
        if result.returncode != 0:
            print(f"          {result.stderr.strip()}")

    def kill(self, number):
        self.stopped.add(number)
        self.world.nodes[number - 1].kill()

    def start(self, number):
        self.stopped.discard(number)
        node = self.world.nodes[number - 1]
        node.start()
        wait_for(node.is_ready)

    def restart(self, number):
        node = self.world.nodes[number - 1]
        node.process.terminate()
        assert node.process.wait(timeout=60) == 0, node.log[-4000:]
        self.start(number)

    def join(self, region):
        self.wait_for_members()
        self.world.join(region)
        self.wait_for_members()

    def remove(self, number):
        self.wait_for_members()
        node = self.world.nodes[number - 1]
        other = next(each for each in self.world.running if each is not node)
        self.world.cli("node", "drain", node.name, "--wait", 150, node=other)
        self.world.cli("node", "remove", node.name, "--yes", node=other)
        self.kill(number)

    def heal(self):
        self.world.heal()


@pytest.mark.timeout(300 + 30 * LENGTH)
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.long
def test_random_actions_lose_no_acknowledged_write(tmp_path, seed):
    plan = Plan(seed, LENGTH)
    print(f"ATOLL_ACTION_SEEDS={seed} ATOLL_ACTIONS={LENGTH}: founders in {plan.founders}; the nodes' logs are in {tmp_path}")
    with LinkedRegions(tmp_path, plan.founders) as world:
        volume = Ledger(world, "volume", "data", "--replicate-to", "c")
        ledgers = [volume, Ledger(world, "nfs", "share", "--primary", HOME)]
        # A move puts a configuration into the log. A replica that returns to HOME then spends several appends under it, as a voter.
        world.move(volume.id, HOME)
        for ledger in ledgers:
            ledger.fill_log(world.nodes[0])
        with writing(world, ledgers):
            wait_for_writes(ledgers)
            Operator(world, volume.id).perform([*plan.steps, ("heal",), ("move", REGIONS)])
            wait_for_writes(ledgers)
        verify(world, ledgers)
