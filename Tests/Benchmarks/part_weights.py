"""New releases of a model: the traffic of saving one, and the time from its tag until another region has loaded it."""

import itertools

from cluster import Cluster
from harness import MIB, Bench, Figures, Report, figure_table, paragraphs, timed, wait_until
from workloads import Checkpoint

MODES = {"`--follow`": [], "`--follow --warm`": ["--warm"], "`--follow --warm --passthrough`": ["--warm", "--passthrough"]}


def measure(bench: Bench) -> Report:
    model, releases = Checkpoint(1, bench.size(160, quick=80)), itertools.count()
    changed: list[float] = []
    sent: list[float] = []
    with Cluster(bench, "volume", regions=3, delays=True) as cluster, cluster.mounted("volume") as source:

        def save() -> str:
            """Returns the name of the release, once every region has it."""
            (source / "release").write_text(name := str(next(releases)))
            model.save(source)
            cluster.wait_for_copies()
            return name

        def release(_: str) -> Figures:
            before = cluster.total("atoll_link_bytes_out_total")
            changed.append(model.change_a_tenth())
            name = save()
            sent.append((cluster.total("atoll_link_bytes_out_total") - before) / (len(cluster.nodes) - 1) / (model.mib * MIB))

            def move() -> None:
                cluster.run("volume", "tag", "volume", "prod")
                wait_until(lambda: (point / "release").read_text() == name, "the follower to move", 0.005)

            bench.drop_caches()
            figures = {"From the tag to the move": timed(move), "Loading the model": timed(model.load_mapped, point)}
            model.verify(point)
            return figures

        save()
        cluster.run("volume", "tag", "volume", "prod")
        results: dict[str, Figures] = {}
        # The modes cannot take turns: a follower would then skip releases, and find more of the model changed.
        for index, (mode, options) in enumerate(MODES.items()):
            cache = ["--cache-dir", str(cluster.scratch / f"cache{index}")] if options else []
            with cluster.mounted("volume", "--follow", "prod", *options, *cache, node=cluster.nodes[-1]) as point:
                model.verify(point)
                results |= bench.repeat([mode], release)
    block = paragraphs(
        f"A model of {model.mib} MiB, in seconds:",
        figure_table("Mount", results),
        f"Each release changed {100 * max(changed):.1f} % of the model. Saving it sent each other region "
        f"{100 * min(sent):.1f} to {100 * max(sent):.1f} % of the model's size.",
    )
    return Report({"weights": block})
