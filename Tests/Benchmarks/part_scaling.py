"""How the read rate of a volume grows with the nodes of its region, when each node's link to its clients is the bottleneck."""

import contextlib
from collections.abc import Iterator

from cluster import Cluster
from harness import MIB, Bench, Figures, Report, figure_table, number, paragraphs, run, timed
from workloads import Checkpoint, in_parallel

LINK_MBIT = 100
#: Nodes and mounts.
SHAPES = {"One node, one mount": (1, 1), "Three nodes, one mount": (3, 1), "Six nodes, four mounts": (6, 4)}


@contextlib.contextmanager
def limited_links(cluster: Cluster) -> Iterator[None]:
    """Limits what each node sends from the port that mounts connect to."""
    run("tc", "qdisc", "add", "dev", "lo", "root", "handle", "1:", "htb")
    try:
        for index, node in enumerate(cluster.nodes, 1):
            port = node["endpoints"]["http"].rpartition(":")[2]
            run(*f"tc class add dev lo parent 1: classid 1:{index} htb rate {LINK_MBIT}mbit burst 256kb cburst 256kb quantum 65536".split())
            run(*f"tc filter add dev lo parent 1: protocol ip u32 match ip sport {port} 0xffff flowid 1:{index}".split())
        yield
    finally:
        run("tc", "qdisc", "delete", "dev", "lo", "root")


def read(bench: Bench, nodes: int, mounts: int, mib_per_node: int) -> Figures:
    files = [Checkpoint(1, nodes * mib_per_node // mounts) for _ in range(mounts)]
    with Cluster(bench, "volume", nodes=nodes) as cluster, contextlib.ExitStack() as stack:
        with cluster.mounted("volume") as point:
            for index, file in enumerate(files):
                (point / str(index)).mkdir()
                file.save(point / str(index))
        cluster.wait_for_copies()
        points = [stack.enter_context(cluster.mounted("volume", node=node)) for node in cluster.nodes[:mounts]]
        with limited_links(cluster):
            seconds = timed(in_parallel, lambda index: files[index].verify(points[index] / str(index)), range(mounts), mounts)
    return {"Total rate, in links": sum(file.mib for file in files) * MIB * 8 / seconds / (LINK_MBIT * 1e6)}


def measure(bench: Bench) -> Report:
    mib_per_node = bench.size(80, quick=16)
    results = {title: read(bench, *shape, mib_per_node) for title, shape in SHAPES.items()}
    (links,) = results["Six nodes, four mounts"].values()
    return Report(
        {"scaling": paragraphs(f"Links of {LINK_MBIT} Mbit/s, {mib_per_node} MiB for each node, one run:", figure_table("", results))},
        f"Mounts read a volume from the nodes that hold it: six nodes [delivered](docs/benchmarks.md#reads-from-several-nodes) "
        f"{number(links)} times the rate of one node's link.",
    )
