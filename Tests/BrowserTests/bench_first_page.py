"""Times the dashboard's first page of 1,000 file systems and of a directory of 100,000 files. Run by `make bench-dashboard`."""

import shutil
import statistics
import tempfile
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection

from playwright.sync_api import sync_playwright

from clusters import running_cluster
from dashboards import Visitors
from http_api import apis

FILESYSTEMS, FILES, BATCH, WORKERS, RUNS = 1_000, 100_000, 5_000, 4, 5
# Resolves after the first frame with 50 linked rows, to the milliseconds since the navigation began.
WATCH = """window.firstPage = new Promise((done) => new MutationObserver(() => {
  if (document.querySelectorAll("tbody tr:has(a)").length >= 50) requestAnimationFrame(() => setTimeout(() => done(performance.now())));
}).observe(document, { childList: true, subtree: true }));"""


def fill_directory(api, filesystem):
    session = api.open(filesystem)

    def create(numbers):
        connection = HTTPConnection(api.address, timeout=120)
        for number in numbers:
            url = f"/v1{filesystem}/files/file-{number:06}?session={session}"
            connection.request("PUT", url, b"", {"authorization": f"Bearer {api.token}"})
            response = connection.getresponse()
            body = response.read()
            assert response.status == 200, body
        connection.close()

    with ThreadPoolExecutor(WORKERS) as pool:
        for start in range(0, FILES, BATCH):
            list(pool.map(create, [range(start + worker, start + BATCH, WORKERS) for worker in range(WORKERS)]))
            api.perform(session, "commit", wait="all")


def median_ms(browser, cluster, path):
    """Each run has a new browser context, so its cache is empty."""
    times = []
    for _ in range(RUNS):
        visitors = Visitors(browser, 60_000)
        page = visitors.open(cluster, "about:blank")
        page.add_init_script(WATCH)
        page.goto(path)
        times.append(page.evaluate("() => window.firstPage"))
        visitors.close()
    return round(statistics.median(times))


def main():
    with tempfile.TemporaryDirectory() as scratch, running_cluster(f"{scratch}/cluster") as cluster, apis(cluster) as nodes:
        api = nodes[min(nodes)]
        fill_directory(api, api.create("large"))
        with ThreadPoolExecutor(WORKERS) as pool:
            list(pool.map(lambda number: api.create(f"data-{number}", ["volume", "nfs"][number % 2]), range(FILESYSTEMS - 1)))
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
            print(f"{FILESYSTEMS:,} file systems: {median_ms(browser, cluster, '/storage')} ms")
            print(f"{FILES:,} files: {median_ms(browser, cluster, '/apps/default/large')} ms")


if __name__ == "__main__":
    main()
