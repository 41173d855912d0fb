"""A shelve cache that workers in every region share, with flufl.lock around each use."""

import contextlib
import os
import shelve
from collections.abc import Iterator
from typing import Any

from flufl.lock import Lock

import atoll as modal

app = modal.App("shelve-cache")
cache = modal.NetworkFileSystem.from_name("example-cache", create_if_missing=True)


@contextlib.contextmanager
def open_cache() -> Iterator[shelve.Shelf[Any]]:
    # Readers lock too, and the shelf closes before the unlock: no dbm back end can be open on two hosts at once.
    # Waiters break an expired lock, so the lifetime must cover the longest wait and the farthest region's round trips.
    with Lock("/root/cache/lock", lifetime=120, default_timeout=120), shelve.open("/root/cache/shelve") as shelf:
        yield shelf


def count_primes(limit: int) -> int:
    return sum(all(n % divisor for divisor in range(2, int(n**0.5) + 1)) for n in range(2, limit))


@app.function(network_file_systems={"/root/cache": cache})
def lookup(limit: int) -> str:
    key = f"primes below {limit}"
    with open_cache() as shelf:
        is_hit = key in shelf
        if not is_hit:
            shelf[key] = count_primes(limit)
        # Without the lock, this read-modify-write would lose updates.
        number = shelf["lookups"] = shelf.get("lookups", 0) + 1
        return f"lookup {number} from {os.environ['ATOLL_REGION']}: {shelf[key]} {key} ({'cached' if is_hit else 'computed'})"


@app.function(network_file_systems={"/root/cache": cache})
def count_lookups() -> int:
    with open_cache() as shelf:
        return int(shelf.get("lookups", 0))


@app.local_entrypoint()
def main(keys: int = 2) -> None:
    """Look up the same keys from every region at once."""
    before = count_lookups.remote()
    workers = [lookup.with_options(region=region, max_containers=1) for region in modal.Client.from_env().regions]
    calls = [worker.spawn(10_000 * (key + 1)) for key in range(keys) for worker in workers]
    for call in calls:
        print(call.get())
    print(f"{len(calls)} lookups made, {count_lookups.remote() - before} counted in the cache")
