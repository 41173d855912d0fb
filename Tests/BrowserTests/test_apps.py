"""The list of apps, and stopping one."""

import re
import subprocess
import sys

import pytest
from playwright.sync_api import expect

from dashboards import NARROW, overflows, scoped_token, screenshot

pytestmark = pytest.mark.one_node

MARKUP = '<b id="injected">bold</b> &amp; <img src="missing.png">'
RUNNING_STEP, STOPPED_LIMIT = 50, 20


@pytest.fixture
def environment(api, name):
    """An environment of this test alone. Its apps are stopped afterwards."""
    api("POST", "/environments", json={"name": name})
    yield name
    for app, state in states(api, name).items():
        if state == "running":
            api("POST", f"/apps/{app}/stop", json={})


@pytest.fixture
def start(api, environment):
    """Starts an app that outlives the test without heartbeats, and returns its id."""

    def start_app(name, **fields):
        return api("POST", "/apps", json={"name": name, "environment": environment, "lease_s": 3600, **fields}).json()["id"]

    return start_app


@pytest.fixture
def own(api, environment):
    """Creates an ephemeral file system, and returns its id."""

    def create(app, kind):
        return api("POST", "/filesystems", json={"kind": kind, "mode": "ephemeral", "owner": app, "environment": environment}).json()["id"]

    return create


@pytest.fixture
def visit(visitors, cluster, api, environment):
    """Opens the page, by default with a token that sees no other test's apps."""

    def open_page(*scopes, **options):
        token = scoped_token(api, *(scopes or [{"environment": environment, "write": True}]))
        return visitors.open(cluster, "/apps", token=token, address=api.address, **options)

    return open_page


def states(api, environment):
    return {app["id"]: app["state"] for app in api("GET", "/apps", environment=environment).json()["apps"]}


def rows(page, table="Running apps"):
    return page.get_by_role("table", name=table).locator("tbody").get_by_role("row")


def show_stopped(page):
    page.get_by_role("heading", name="Stopped").click()
    return rows(page, "Stopped apps")


@pytest.mark.long
def test_lists_an_app_and_links_to_what_it_owns(visit, start, own, environment):
    app = start("transcribe", description="Transcribes new episodes", tasks=12)
    volume, share = own(app, "volume"), own(app, "nfs")
    page = visit({"cluster": "admin"})
    row = rows(page).filter(has_text=app)
    cells = ["transcribe", environment, volume, "12", "3,600 s", re.compile(r"\b20\d\d\b"), "Stop"]
    expect(row.get_by_role("cell")).to_contain_text(cells)
    expect(row).to_contain_text("Transcribes new episodes")
    screenshot(page, "apps")
    row.get_by_role("link", name=share).click()
    expect(page).to_have_url(f"/apps/default/{share}?environment={environment}")


@pytest.mark.long
def test_stop_asks_first_and_deletes_what_the_app_owns(visit, api, start, own, environment):
    # Names are not unique.
    twin, app = start("train"), start("train")
    page = visit()
    row = rows(page).filter(has_text=app)
    row.get_by_role("button", name="Stop train").click()
    dialog = page.get_by_role("dialog", name="Stop train?")
    expect(dialog).to_contain_text("nothing is deleted")
    dialog.get_by_role("button", name="Cancel").click()
    assert states(api, environment) == {twin: "running", app: "running"}

    volume = own(app, "volume")
    expect(row.get_by_role("link")).to_have_text([volume])
    row.get_by_role("button", name="Stop train").press("Enter")
    expect(dialog).to_contain_text(re.compile(f"permanently deletes.*ephemeral file system.*{volume}", re.DOTALL))
    screenshot(page, "apps-stop")
    dialog.get_by_role("button", name="Stop app").press("Enter")
    expect(rows(page)).to_contain_text([twin])
    expect(rows(page)).to_have_count(1)
    expect(page.get_by_role("heading", name="Running", exact=True)).to_be_focused()
    expect(show_stopped(page)).to_contain_text([app])
    assert states(api, environment) == {twin: "running", app: "stopped"}
    assert api("GET", "/filesystems", environment=environment, fresh="true").json()["filesystems"] == []


def test_updates_live_and_keeps_the_focus(visit, api, start):
    first = start("first")
    page = visit()
    page.get_by_role("button", name="Stop first").focus()
    second = start("second")
    api("POST", f"/apps/{first}/heartbeat", json={"tasks": 4321})
    expect(rows(page)).to_contain_text([second, "4,321"])
    api("POST", f"/apps/{second}/stop", json={"finished": True})
    expect(rows(page)).to_have_count(1)
    expect(page.get_by_role("button", name="Stop first")).to_be_focused()
    expect(show_stopped(page)).to_contain_text(["Finished"])


@pytest.mark.long
def test_the_empty_state_shows_a_program_that_starts_an_app(visit, cluster, environment):
    page = visit()
    expect(page.get_by_role("heading", name="No running apps")).to_be_visible()
    screenshot(page, "apps-empty")
    command = [sys.executable, "-c", page.locator("pre").inner_text()]
    with subprocess.Popen(command, env=cluster.variables | {"ATOLL_ENVIRONMENT": environment}, stdin=subprocess.PIPE) as program:
        expect(rows(page)).to_contain_text(["hello"])
        program.communicate(b"\n", timeout=120)
    assert program.returncode == 0
    expect(page.get_by_role("heading", name="No running apps")).to_be_visible()


@pytest.mark.long
def test_long_lists_are_bounded(visit, api, start):
    apps = [start(f"job-{number}") for number in range(RUNNING_STEP + 1)]
    page = visit()
    expect(rows(page)).to_have_count(RUNNING_STEP)
    page.get_by_role("button", name="Show more").click()
    expect(rows(page)).to_have_count(RUNNING_STEP + 1)
    for app in apps[: STOPPED_LIMIT + 1]:
        api("POST", f"/apps/{app}/stop", json={})
    expect(page.get_by_text("Last 20 of 21 apps")).to_be_visible()
    expect(show_stopped(page)).to_have_count(STOPPED_LIMIT)


def test_a_read_only_token_cannot_stop(visit, start, environment):
    app = start("train")
    page = visit({"environment": environment, "write": False})
    expect(rows(page)).to_contain_text([app])
    expect(page.get_by_role("button", name="Stop")).to_have_count(0)


def test_a_token_for_one_file_system_sees_no_apps(visit, start, own):
    page = visit({"filesystem": own(start("secret"), "nfs"), "write": True})
    expect(page.get_by_text("Apps need a token for their environment")).to_be_visible()
    expect(page.get_by_role("main")).not_to_contain_text("secret")


def test_markup_stays_text(visit, api, start):
    start("running", description=MARKUP)
    api("POST", f"/apps/{start('stopped', description=MARKUP)}/stop", json={})
    page = visit()
    expect(rows(page)).to_contain_text([MARKUP])
    expect(show_stopped(page)).to_contain_text([MARKUP])
    expect(page.locator("#injected, main img")).to_have_count(0)


def test_fits_a_narrow_screen(visit, start, own):
    own(start("x" * 64, description="y" * 100), "volume")
    page = visit(viewport=NARROW)
    expect(page.get_by_role("button", name="Stop")).to_be_in_viewport(ratio=1)
    expect(rows(page).get_by_role("link")).to_be_in_viewport(ratio=1)
    assert not overflows(page)
    screenshot(page, "apps-narrow")
