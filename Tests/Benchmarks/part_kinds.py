"""Both kinds of file system from near and far, and the loss of a region: the figures of `atoll demo`."""

import json
from typing import Any

from cluster import HOME, REGIONS, REMOTE
from harness import KINDS, MIB, Bench, Failure, Report, duration, number, paragraphs, run, table

CITIES = dict(zip(REGIONS, ["Virginia", "Ireland", "Tokyo"], strict=True))
OPERATIONS = {
    "Read the latest version of a small file": ("shared-cache", "read-latest"),
    "Read 4 KiB of an open large file": ("dataset", "read-4KiB-random"),
    "Update a record, with its lock or commit": ("shared-cache", "update-record"),
    "Update a record that all clients contend for": ("lock-contention", "contended-update"),
}
FAULTS = {"primary-lost": "killed", "partition": "cut off"}


def only(rows: list[dict[str, Any]], **keys: str) -> dict[str, Any]:
    found = [row for row in rows if keys.items() <= row.items()]
    if len(found) != 1:
        raise Failure(f"the report of the comparison has {len(found)} rows for {keys}, and not one")
    return found[0]


class Comparison:
    """Reads a report.json; see docs/reference/report.md."""

    def __init__(self, report: dict[str, Any]) -> None:
        self._report = report
        if any(proof["found"] != proof["acknowledged"] for proof in report["faults"]["proofs"]):
            raise Failure("a file that was acknowledged under faults is missing")

    def _cold(self, workload: str, operation: str, region: str, kind: str) -> dict[str, Any]:
        row = only(self._report["results"], workload=workload, operation=operation, region=region, kind=kind, cache="cold")
        if row["client"] != "mount":
            raise Failure(f"the comparison did not measure {operation} on a FUSE mount")
        return row

    def latency(self, workload: str, operation: str, region: str) -> list[str]:
        return [duration(self._cold(workload, operation, region, kind)["p50_ms"] / 1000) for kind in KINDS]

    def read_speed(self, region: str) -> list[str]:
        """Relative, because the page gives the rate of large reads once, beside the peers."""
        nfs, volume = (self._cold("dataset", "read-1MiB-sequential", region, kind)["mib_per_s"] for kind in KINDS)
        return ["1.0", number(volume / nfs)]

    def new_file(self, region: str) -> list[str]:
        return [duration(only(only(self._report["replication"], kind=kind)["readable"], region=region)["ms"] / 1000) for kind in KINDS]

    def new_bytes(self, key: str) -> list[str]:
        return [f"{number(only(self._report['replication'], kind=kind)[key] / MIB)} MiB" for kind in KINDS]

    def downtime(self, fault: str, kind: str, operation: str, *, inside: bool) -> str:
        """Of the worst client inside or outside the affected region. A wait that fails no call counts from one second on."""
        record = only(self._report["faults"]["records"], fault=fault)
        clients = [
            only(record["clients"], kind=kind, operation=operation, region=region)
            for region in REGIONS
            if (region == record["region"]) == inside
        ]
        if not all(client["has_ended"] for client in clients):
            raise Failure(f"a client of the {kind} did not recover from the fault {fault}")
        outage, stall = (max(client[key] for client in clients) / 1000 for key in ("unavailable_ms", "longest_stall_ms"))
        return duration(outage) if outage else f"{duration(stall)} (pause)" if stall >= 1 else "None"

    def report(self) -> Report:
        records = {fault: only(self._report["faults"]["records"], fault=fault) for fault in FAULTS}
        fault_s = f"{records['primary-lost']['mending_s'] - records['primary-lost']['broken_s']:.0f} s"
        size = self.new_bytes("file_bytes")[0]
        distances = {region["id"]: region["rtt_ms"] for region in self._report["map"]["regions"]}
        cities = [city + (" (primary)" if region == HOME else f" ({distances[region]:.0f} ms away)") for region, city in CITIES.items()]
        cells = {title: [self.latency(*names, region) for region in REGIONS] for title, names in OPERATIONS.items()}
        cells["Read a large file, relative speed"] = [self.read_speed(region) for region in REGIONS]
        cells[f"Time until a new file of {size} from Virginia has been read"] = [self.new_file(region) for region in REGIONS]
        samples = min(self._cold(*names, region, kind)["samples"] for names in OPERATIONS.values() for region in REGIONS for kind in KINDS)
        stored, sent = self.new_bytes("stored_bytes"), self.new_bytes("wan_bytes")
        kinds = paragraphs(
            f"Each cell has the network file system, then the volume. Latencies are medians of at least {samples} operations.",
            table(["", *cities], ([title, *map(" / ".join, row)] for title, row in cells.items())),
            f"For the new file, the network file system stored {stored[0]} and sent {sent[0]} between regions.\n"
            f"The volume stored {stored[1]} and sent {sent[1]}.",
        )

        def downtimes(fault: str, inside: bool) -> list[str]:
            return [" / ".join(self.downtime(fault, kind, call, inside=inside) for call in ("read", "write")) for kind in KINDS]

        rows = [
            [f"{CITIES[records[fault]['region']]} is {verb}; clients {'there' if inside else 'elsewhere'}", *downtimes(fault, inside)]
            for fault, verb in FAULTS.items()
            for inside in (False, True)
        ]
        written = sum(proof["acknowledged"] for proof in self._report["faults"]["proofs"])
        outages = paragraphs(
            f"Time without service for reads / writes, when the fault lasts {fault_s}:",
            table(["", *KINDS.values()], rows),
            f"All {written} files that were acknowledged before, during and after the faults were read back.",
        )
        headline = [
            ["Read a large file in Tokyo, relative speed", *self.read_speed(REMOTE)],
            ["Read the latest version of a small file in Tokyo", *self.latency("shared-cache", "read-latest", REMOTE)],
            ["Update a shared record in Virginia, with its lock or commit", *self.latency("shared-cache", "update-record", HOME)],
            [f"Time until Tokyo has read a new file of {size} from Virginia", *self.new_file(REMOTE)],
            ["Bytes stored for it", *stored],
            [f"Time without service elsewhere when Virginia is lost for {fault_s}, reads / writes", *downtimes("primary-lost", False)],
        ]
        return Report({"kinds": kinds, "outages": outages}, table(["", *KINDS.values()], headline))


def measure(bench: Bench) -> Report:
    directory = bench.scratch / "report" if bench.is_quick else bench.report
    smaller = ["--nodes-per-region", "1", "--seconds", "10"] if bench.is_quick else []
    run(bench.program, "demo", "--scratch", bench.scratch, "--report", directory, *smaller)
    return Comparison(json.loads((directory / "report.json").read_text())).report()
