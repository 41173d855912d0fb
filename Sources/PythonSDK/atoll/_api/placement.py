"""A volume's regions and their caches."""

from urllib.parse import quote

from .._output import Progress, ProgressCallback, notice
from ..exception import PathNotFoundError
from ..records import RegionInfo, VolumeRegions, WarmResult
from . import catalog, outcomes
from .transport import JSON, Request, Transport

# A step starts reads for about 2 s, and then waits for them.
_WARM_STEP_TIMEOUT_S = 300


def regions(transport: Transport, record: catalog.Record) -> VolumeRegions:
    return _decode(transport.call(Request("GET", f"/filesystems/{record.id}/regions", f"read the regions of {record.label}")))


def change(transport: Transport, record: catalog.Record, fields: JSON) -> VolumeRegions:
    request = Request("PATCH", f"/filesystems/{record.id}/regions", f"change the regions of {record.label}", json=fields, timeout=30)

    def read_if_set() -> VolumeRegions | None:
        now = regions(transport, record)
        is_set = all(now.home == value if key == "home" else set(getattr(now, key)) == set(value) for key, value in fields.items())
        return now if is_set else None

    return outcomes.set_value(transport, request, lambda node: _decode(transport.send(node, request)), read_if_set)


def warm(transport: Transport, record: catalog.Record, path: str, version: int | None, callback: ProgressCallback | None) -> WarmResult:
    """`transport` must stay in one region. The cursor keeps all steps on one version, whichever node serves them."""
    url, subject = f"/filesystems/{record.id}/warm{quote(path, errors='surrogateescape')}", f"warm {path!r} in {record.label}"
    files, size, links, cursor = 0, 0, 0, None
    with Progress(path, None, callback) as progress, progress.file(path, None) as reach:
        while True:
            step = transport.call(Request("POST", url, subject, path, {"version": version, "cursor": cursor}, timeout=_WARM_STEP_TIMEOUT_S))
            files, size, links = files + step["files"], size + step["bytes"], links + step["broken_links"]
            reach(size)
            if not (cursor := step["next_cursor"]):
                break
    broken = f"{'1 link leads' if links == 1 else f'{links:,} links lead'} to nothing in the volume"
    if links and not files:
        raise PathNotFoundError(f"cannot {subject}: {broken}; give links relative targets")
    if links or not files:
        notice(f"{subject}: {broken if links else 'it has no files'}")
    capacity = step["cache_bytes"]
    # The nodes' shares are not equal, so one fills before the total is reached.
    if capacity is not None and size > capacity - capacity // 8:
        notice(f"warmed {size:,} bytes of {record.label}, but the cache holds about {capacity:,}; enlarge it, or warm less")
    return WarmResult(step["version"], files, size, capacity, links)


def _decode(value: JSON) -> VolumeRegions:
    rows = {row["region"]: RegionInfo(row["role"], row["copies"], row["nodes"], row["cached_bytes"]) for row in value["regions"]}
    return VolumeRegions(tuple(value["replicate_to"]), tuple(value["on_demand"]), value["home"], value["changing"], rows)
