"""Takes the manual's pictures. Usage: readme_pictures.py REPORT_HTML DIRECTORY. Run by `make pictures`."""

import math
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from playwright.sync_api import expect, sync_playwright

from clusters import REGIONS, running_cluster
from dashboards import Visitors

WIDTH, MARGIN = 1280, 22
# The charts show the last minute.
HEALTHY_MS, KILLED_MS = 40_000, 24_000


def comparison(browser, report, path):
    """The report down to the end of its four figures."""
    page = browser.new_page(viewport={"width": WIDTH, "height": 800})
    page.goto(report.resolve().as_uri())
    box = page.locator("#availability").bounding_box()
    page.screenshot(
        path=path, full_page=True, clip={"x": 0, "y": 0, "width": WIDTH, "height": math.ceil(box["y"] + box["height"]) + MARGIN}
    )


def sweep(browser, path):
    """The chart of the guide "Simulate region latency"."""
    with tempfile.TemporaryDirectory() as scratch:
        options = ["--simulated", "-w", "checkpoint", "--sweep", "rtt=2ms,10ms,50ms,150ms", "--report", scratch]
        subprocess.run([os.environ["ATOLL_BINARY"], "compare", *options], check=True)
        page = browser.new_page(viewport={"width": WIDTH, "height": 800})
        page.goto(Path(scratch, "report.html").as_uri())
        page.locator(".sweeps figure").screenshot(path=path)


def dashboard(browser, path):
    """The page "Side by side" after the primary region is killed."""
    with tempfile.TemporaryDirectory() as scratch, running_cluster(f"{scratch}/cluster", map="aws") as cluster:
        visitors = Visitors(browser, 60_000)
        page = visitors.open(cluster, "/compare")
        for kind in ["Volume", "Network file system"]:
            expect(page.get_by_role("status", name=kind, exact=True)).to_contain_text("succeed in all 3 regions", timeout=60_000)
        page.wait_for_timeout(HEALTHY_MS)
        page.get_by_role("button", name=f"Kill {REGIONS[0]}", exact=True).click()
        page.wait_for_timeout(KILLED_MS)
        page.screenshot(path=path)
        visitors.close()


def main():
    report, directory = map(Path, sys.argv[1:])
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        comparison(browser, report, directory / "comparison.png")
        sweep(browser, directory / "sweep.png")
        dashboard(browser, directory / "dashboard.png")


if __name__ == "__main__":
    main()
