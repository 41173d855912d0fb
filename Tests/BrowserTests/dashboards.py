"""Logged-in browser windows on a cluster's dashboard."""

import contextlib
import os
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

from playwright.sync_api import Error

NARROW = {"width": 375, "height": 720}


def login_link(cluster, *arguments, token=None, address=None):
    """The output of `atoll dashboard --print-url`. A `token` needs the `address` of a node."""
    variables = cluster.variables
    if address:
        variables |= {"ATOLL_ENDPOINT": address, "ATOLL_TOKEN": token or cluster.token}
    command = [cluster.program, "dashboard", *arguments, "--print-url"]
    result = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()


def scoped_token(api, *scopes):
    return api("POST", "/tokens", json={"scopes": list(scopes)}).json()["token"]


def screenshot(page, name):
    """Saves the page if SCREENSHOTS names a directory."""
    if directory := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(directory) / f"{name}.png", full_page=True)


def overflows(page):
    """Whether the page scrolls sideways."""
    return page.evaluate("() => document.documentElement.scrollWidth > document.documentElement.clientWidth")


class Visitors:
    def __init__(self, browser, timeout_ms):
        self.browser, self.timeout_ms = browser, timeout_ms
        self.contexts = []
        self.problems = []
        self.failed_requests = []

    def anonymous(self, **options):
        """A page without cookies. `options` are those of a Playwright context."""
        options = {"viewport": {"width": 1280, "height": 800}, "locale": "en-US", **options}
        context = self.browser.new_context(**options)
        self.contexts.append(context)
        context.set_default_timeout(self.timeout_ms)
        context.on("weberror", lambda error: self.problems.append(str(error.error)))
        context.on("console", self._check_message)
        context.on("request", self._check_request)
        context.on("requestfailed", lambda request: self.failed_requests.append(f"{request.url} {request.failure}"))
        return context.new_page()

    def open(self, cluster, path="/", *, token=None, address=None, **options):
        """A logged-in page at `path`. Its `goto` takes paths too."""
        link = login_link(cluster, token=token, address=address)
        page = self.anonymous(base_url=f"http://{urlsplit(link).netloc}", **options)
        assert page.request.get(link, max_redirects=0).status == 303
        page.goto(path)
        return page

    def close(self):
        for context in self.contexts:
            # Closing a context can hang while one of its pages is navigating.
            for page in context.pages:
                with contextlib.suppress(Error):
                    page.goto("about:blank")
            context.close()

    def _check_message(self, message):
        # Chromium logs every failed request, and the tests provoke those.
        is_failed_request = message.text.startswith("Failed to load resource") and "/assets/" not in message.location["url"]
        is_lost_node = "net::ERR_" in message.text
        if message.type == "error" and not is_failed_request and not is_lost_node:
            self.problems.append(message.text)

    def _check_request(self, request):
        if urlsplit(request.url).hostname != "127.0.0.1":
            self.problems.append(f"requested {request.url}")
