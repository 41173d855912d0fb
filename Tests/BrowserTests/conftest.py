"""Headless Chromium, and real clusters of the program that ATOLL_BINARY names."""

import ctypes
import os
import shutil
import subprocess
import uuid

import pytest
from playwright.sync_api import expect, sync_playwright

from dashboards import Visitors
from http_api import apis

# An upper bound for a machine that runs other tests at the same time. A passing test does not wait for it.
TIMEOUT_MS = 60_000
CLONE_NEWNET = 0x40000000


@pytest.fixture(scope="session", autouse=True)
def private_network():
    """Chromium aborts its requests when the machine gains or loses an address, as it does when another test starts a packet router.

    Those tests need the same privilege as this namespace.
    """
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@pytest.fixture(scope="session", autouse=True)
def isolated_environment(private_network, tmp_path_factory):
    """Keeps the tests away from the developer's own clusters."""
    binary = os.environ.get("ATOLL_BINARY")
    assert binary, "set ATOLL_BINARY to the atoll program, or run `make test-browser`"
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("ATOLL_") and name != "ATOLL_DASHBOARD_ASSETS"]:
            patch.delenv(name)
        patch.setenv("ATOLL_BINARY", os.path.abspath(binary))
        patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data-home")))
        yield


@pytest.fixture(scope="session")
def browser():
    chromium = shutil.which("chromium")
    assert chromium, "install Debian's chromium package, or run `make test-browser`"
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=chromium)


@pytest.fixture(scope="module")
def api(cluster):
    """The HTTP API of the shared cluster's last node, which also serves its dashboard, with the admin token."""
    with apis(cluster) as nodes:
        yield nodes[max(nodes)]


@pytest.fixture
def visitors(browser):
    """Opens dashboards. The test fails on a script error, a policy violation, or a request to anything but a node."""
    opened = Visitors(browser, TIMEOUT_MS)
    yield opened
    opened.close()
    # pytest shows this if the test fails.
    print(*opened.failed_requests, sep="\n")
    assert opened.problems == []


@pytest.fixture
def name():
    """A name that no other test uses."""
    return f"test-{uuid.uuid4().hex[:12]}"
