"""Datasette serves a SQLite database that a scheduled function rebuilds."""

import collections
import contextlib
import os
import sqlite3
import time

import httpx

import atoll as modal

image = modal.Image.debian_slim().pip_install("datasette>=0.65,<1")
app = modal.App("datasette-rebuild", image=image)
store = modal.NetworkFileSystem.from_name("example-datasette", create_if_missing=True)
DATABASE = "/data/report.db"
PERIOD = modal.Period(seconds=int(os.environ.get("REBUILD_SECONDS", 24 * 3600)))


@app.function(network_file_systems={"/data": store}, schedule=PERIOD)
def rebuild(edition: int | None = None) -> None:
    """Builds the next edition by default. Edition N is complete with N thousand rows."""
    # One transaction in the default rollback mode: WAL mode cannot span hosts, and Datasette would not reopen a renamed file.
    with contextlib.closing(sqlite3.connect(DATABASE, timeout=60)) as database, database:
        database.execute("BEGIN IMMEDIATE")
        database.execute("CREATE TABLE IF NOT EXISTS squares (edition INTEGER, n INTEGER, square INTEGER)")
        edition = edition or int(database.execute("SELECT coalesce(max(edition), 0) + 1 FROM squares").fetchone()[0])
        database.execute("DELETE FROM squares")
        for start in range(0, 1000 * edition, 500):
            database.executemany("INSERT INTO squares VALUES (?, ?, ?)", [(edition, n, n * n) for n in range(start, start + 500)])
            time.sleep(0.1)  # A slow data source, so that queries arrive while the table is half built.


@app.function(network_file_systems={"/data": store})
@modal.concurrent(max_inputs=16)
@modal.asgi_app()
def site() -> object:
    from datasette.app import Datasette  # type: ignore[import-untyped]

    if not os.path.exists(DATABASE) or os.path.getsize(DATABASE) == 0:
        rebuild.local()
    # The time limit lets a query wait for a commit from another region.
    return Datasette(files=[DATABASE], settings={"sql_time_limit_ms": 30_000}).app()


def query(web: httpx.Client) -> str:
    parameters = {"sql": "SELECT group_concat(DISTINCT edition), count(*) FROM squares"}
    edition, rows = web.get("/report.json", params=parameters).raise_for_status().json()["rows"][0]
    return f"edition {edition} with {rows} rows"


@app.local_entrypoint()
def main(rebuilds: int = 2) -> None:
    """Query the site while another region rebuilds its database, and count the answers."""
    home = store.primary_region
    other = next((region for region in modal.Client.from_env().regions if region != home), home)
    writer = rebuild.with_options(region=other)
    writer.remote(1)
    with httpx.Client(base_url=str(site.get_web_url()), timeout=120, trust_env=False) as web:
        print(f"Datasette at {web.base_url} serves {query(web)}")
        for _ in range(rebuilds):
            print(f"rebuilding in {other}")
            call = writer.spawn()
            answers: collections.Counter[str] = collections.Counter()
            while True:
                answers[query(web)] += 1
                with contextlib.suppress(TimeoutError):
                    call.get(timeout=0.05)
                    break
            answers[query(web)] += 1
            for answer, count in answers.items():
                print(f"  {count:3} x {answer}")
