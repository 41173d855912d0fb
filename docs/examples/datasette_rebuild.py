"""Datasette serves a SQLite database while a worker in another region rebuilds it."""

import collections
import contextlib
import re
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator

import httpx

import atoll as modal

app = modal.App("datasette-rebuild")
store = modal.NetworkFileSystem.from_name("example-datasette", create_if_missing=True)
DATABASE = "/data/report.db"


@app.function(network_file_systems={"/data": store})
def rebuild(edition: int) -> None:
    # One transaction in the default rollback mode: WAL mode cannot span hosts, and Datasette would not reopen a renamed file.
    with contextlib.closing(sqlite3.connect(DATABASE, timeout=60)) as database, database:
        database.execute("BEGIN IMMEDIATE")
        database.execute("DROP TABLE IF EXISTS squares")
        database.execute("CREATE TABLE squares (edition INTEGER, n INTEGER, square INTEGER)")
        for start in range(0, 1000 * edition, 500):
            database.executemany("INSERT INTO squares VALUES (?, ?, ?)", [(edition, n, n * n) for n in range(start, start + 500)])
            time.sleep(0.1)  # A slow data source, so that queries arrive while the table is half built.


@contextlib.contextmanager
def datasette() -> Iterator[str]:
    """Runs Datasette on a free loopback port. Its time limit lets a query wait for a commit from another region."""
    command = [sys.executable, "-m", "datasette", DATABASE, "--port", "0", "--setting", "sql_time_limit_ms", "30000"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as server:
        try:
            log = ""
            while not (url := re.search(r"http://127\.0\.0\.1:\d+", log)):
                if not server.stderr or not (line := server.stderr.readline()):
                    raise RuntimeError(f"Datasette did not start: {log}")
                log += line
            yield url[0]
        finally:
            server.terminate()


def query(url: str) -> str:
    parameters = {"sql": "SELECT group_concat(DISTINCT edition), count(*) FROM squares"}
    edition, rows = httpx.get(f"{url}/report.json", params=parameters, timeout=60, trust_env=False).raise_for_status().json()["rows"][0]
    return f"edition {edition} with {rows} rows"


@app.function(network_file_systems={"/data": store}, timeout=3600)
def serve(writer_region: str, rebuilds: int) -> None:
    with datasette() as url:
        print(f"Datasette at {url} serves {query(url)}")
        for edition in range(2, 2 + rebuilds):
            print(f"rebuilding in {writer_region}")
            call = rebuild.with_options(region=writer_region).spawn(edition)
            answers: collections.Counter[str] = collections.Counter()
            while True:
                answers[query(url)] += 1
                with contextlib.suppress(TimeoutError):
                    call.get(timeout=0.05)
                    break
            answers[query(url)] += 1
            for answer, count in answers.items():
                print(f"  {count:3} x {answer}")


@app.local_entrypoint()
def main(rebuilds: int = 2) -> None:
    """Query Datasette during each rebuild and count the answers. Edition N is complete with N thousand rows."""
    home = store.primary_region
    other = next((region for region in modal.Client.from_env().regions if region != home), home)
    rebuild.with_options(region=home).remote(1)
    serve.with_options(region=home).remote(other, rebuilds)
