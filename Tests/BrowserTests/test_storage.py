"""The list of file systems, and the dialog that creates one."""

import re

import pytest
from playwright.sync_api import expect

from clusters import REGIONS, running_cluster
from dashboards import NARROW, overflows, scoped_token, screenshot
from http_api import apis

PAGE_SIZE = 50


@pytest.fixture
def environment(api, name):
    """An environment of this test alone. Its file systems are deleted afterwards, because each costs the shared cluster a Raft group."""
    api("POST", "/environments", json={"name": name})
    yield name
    for filesystem in listed(api, name):
        api("DELETE", f"/filesystems/{filesystem['id']}")


@pytest.fixture
def visit(visitors, cluster, api):
    """Opens a page on the node that `api` uses, which already knows the test's tokens and file systems."""
    return lambda path, **options: visitors.open(cluster, path, address=api.address, **options)


def listed(api, environment):
    return api("GET", "/filesystems", environment=environment, fresh="true").json()["filesystems"]


def links(page):
    return page.get_by_role("table", name="File systems").get_by_role("link")


def row(page, name):
    return page.get_by_role("row").filter(has=page.get_by_role("link", name=name, exact=True))


def create_button(scope):
    return scope.get_by_role("button", name="Create", exact=True)


def open_dialog(page):
    create_button(page).click()
    dialog = page.get_by_role("dialog", name="Create a file system")
    expect(dialog.get_by_label("Home region").get_by_role("option")).to_have_count(len(REGIONS))
    return dialog


def test_lists_both_kinds_with_location_size_and_health(visit, api, environment):
    volume = api.create("weights", environment=environment, region="eu-west-1")
    api("PUT", f"{volume}/files/model.bin", content=bytes(3072))
    api.create("cache", "nfs", environment=environment, region="ap-northeast-1")
    app = api("POST", "/apps", json={"name": "train", "environment": environment, "lease_s": 3600}).json()["id"]
    fields = {"kind": "volume", "mode": "ephemeral", "owner": app, "environment": environment}
    scratch = api("POST", "/filesystems", json=fields).json()["id"]

    page = visit(f"/storage?environment={environment}")
    expect(links(page)).to_have_text([scratch, "cache", "weights"])
    year = re.compile(r"\b20\d\d\b")
    volume_cells = ["weights", "Volume", environment, "eu-west-1 +2", "3.0 KiB", "Healthy", year]
    expect(row(page, "weights").get_by_role("cell")).to_contain_text(volume_cells)
    # Its region has one node.
    share_cells = ["cache", "NFS", environment, "ap-northeast-1", "0 B", "Single copy", year]
    expect(row(page, "cache").get_by_role("cell")).to_contain_text(share_cells)
    expect(page.get_by_role("row").filter(has_text="Ephemeral").get_by_role("link")).to_have_text([scratch])
    screenshot(page, "storage")
    page.get_by_role("link", name="cache").click()
    expect(page).to_have_url(f"/apps/default/cache?environment={environment}")


@pytest.mark.long
def test_filters_are_kept_in_the_url(visit, api, environment):
    api.create("Alpha", environment=environment)
    api.create("alpine", "nfs", environment=environment)
    beta = api.create("beta", environment=environment)
    elsewhere = api.create(environment)
    page = visit("/storage")
    expect(row(page, environment)).to_be_visible()

    page.get_by_label("Filter by environment").select_option(environment)
    expect(links(page)).to_have_text(["beta", "alpine", "Alpha"])
    page.get_by_role("searchbox").fill("ALP")
    expect(links(page)).to_have_text(["alpine", "Alpha"])
    page.get_by_label("Filter by kind").select_option(label="Volumes")
    expect(page).to_have_url(f"/storage?search=ALP&environment={environment}&kind=volume")
    page.reload()
    expect(links(page)).to_have_text(["Alpha"])

    page.get_by_role("searchbox").fill(beta.removeprefix("/filesystems/"))
    expect(links(page)).to_have_text(["beta"])
    page.get_by_role("searchbox").fill("gamma")
    expect(page.get_by_role("heading", name="No matching file systems")).to_be_visible()
    page.get_by_role("button", name="Clear filters").click()
    expect(page).to_have_url("/storage")
    expect(row(page, environment)).to_be_visible()
    api("DELETE", elsewhere)


@pytest.mark.long
def test_pages_and_searches_beyond_the_first_page(visit, api, environment):
    names = [f"share-{number:02}" for number in range(PAGE_SIZE + 1)]
    for name in names:
        api.create(name, "nfs", environment=environment)
    # A page past the end becomes the last one.
    page = visit(f"/storage?environment={environment}&page=9")
    expect(links(page)).to_have_text(["share-00"])
    expect(page).to_have_url(f"/storage?environment={environment}&page=2")
    expect(page.get_by_role("button", name="Next")).to_be_disabled()

    page.get_by_role("button", name="Previous").click()
    expect(links(page)).to_have_text(names[:0:-1])
    expect(page.get_by_text("50 of 51 file systems")).to_be_visible()
    page.get_by_role("searchbox").fill("-00")
    expect(links(page)).to_have_text(["share-00"])
    expect(row(page, "share-00")).to_contain_text("0 B")
    page.get_by_role("searchbox").clear()
    page.get_by_role("button", name="Next").click()
    expect(links(page)).to_have_text(["share-00"])


@pytest.mark.long
def test_updates_live_and_keeps_the_focus(visit, api, environment):
    first = api.create("first", environment=environment)
    page = visit(f"/storage?environment={environment}")
    expect(row(page, "first")).to_contain_text("0 B")
    page.get_by_role("link", name="first").focus()

    second = api.create("second", "nfs", environment=environment)
    api("PUT", f"{first}/files/a", content=bytes(2048))
    expect(links(page)).to_have_text(["second", "first"])
    expect(row(page, "first")).to_contain_text("2.0 KiB")
    api("DELETE", second)
    expect(links(page)).to_have_text(["first"])
    expect(page.get_by_role("link", name="first")).to_be_focused()


def test_creates_by_keyboard_alone(visit, api, environment):
    page = visit(f"/storage?environment={environment}")
    expect(page.get_by_role("status").filter(has_text="Live")).to_be_visible()
    expect(create_button(page)).to_be_visible()
    # The skip link is first, and the button follows its target.
    for key in ["Tab", "Enter", "Tab", "Enter"]:
        page.keyboard.press(key)
    expect(page.get_by_role("textbox", name="Name")).to_be_focused()
    page.keyboard.press("Escape")
    expect(create_button(page)).to_be_focused()

    page.keyboard.press("Enter")
    page.keyboard.type("typed")
    for key in ["Shift+Tab", "ArrowRight", "Tab", "Tab", "Tab"]:
        page.keyboard.press(key)
    expect(page.get_by_label("Primary region")).to_be_focused()
    page.keyboard.type("eu")
    screenshot(page, "storage-create")
    for key in ["Tab", "Tab", "Enter"]:
        page.keyboard.press(key)
    expect(page).to_have_url(f"/apps/default/typed?environment={environment}")
    assert [(each["name"], each["kind"], each["region"]) for each in listed(api, environment)] == [("typed", "nfs", "eu-west-1")]


@pytest.mark.long
def test_the_dialog_shows_errors_and_recovers(visit, api, environment):
    api.create("taken", environment=environment)
    page = visit("/storage")
    dialog = open_dialog(page)
    dialog.get_by_label("Environment").select_option(environment)
    for name, error in [("<b>a/b</b>", "'<b>a/b</b>'"), ("taken", "exists")]:
        dialog.get_by_label("Name").fill(name)
        create_button(dialog).click()
        expect(dialog.get_by_role("alert")).to_contain_text(error)
    screenshot(page, "storage-create-error")

    dialog.get_by_label("Name").fill("free")
    create_button(dialog).click()
    expect(page).to_have_url(f"/apps/default/free?environment={environment}")
    assert [each["name"] for each in listed(api, environment)] == ["free", "taken"]


def test_a_retry_after_a_lost_response_succeeds(visit, api, environment):
    def lose_response(route):
        if route.request.method != "POST":
            return route.continue_()
        route.fetch()
        route.abort()

    page = visit(f"/storage?environment={environment}")
    dialog = open_dialog(page)
    page.route("**/v1/filesystems", lose_response)
    dialog.get_by_label("Name").fill("once")
    create_button(dialog).click()
    expect(dialog.get_by_role("alert")).to_contain_text("outcome is unknown")
    page.unroute_all(behavior="wait")
    create_button(dialog).click()
    expect(page).to_have_url(f"/apps/default/once?environment={environment}")
    assert len(listed(api, environment)) == 1


def test_a_token_creates_only_where_it_may(visit, api, environment):
    page = visit("/storage", token=scoped_token(api, {"environment": environment, "write": True}, {"environment": "main", "write": False}))
    expect(page.get_by_label("Filter by environment").get_by_role("option")).to_have_text(["All environments", "main", environment])
    expect(open_dialog(page).get_by_label("Environment").get_by_role("option")).to_have_text([environment])


def test_the_empty_list_offers_to_create(visit, api, environment):
    page = visit("/storage", token=scoped_token(api, {"environment": environment, "write": True}))
    expect(page.get_by_role("heading", name="No file systems yet")).to_be_visible()
    screenshot(page, "storage-empty")
    page.get_by_role("button", name="Create a file system").click()
    expect(page.get_by_role("dialog").get_by_label("Environment")).to_have_value(environment)


def test_a_read_only_token_cannot_create(visit, api, environment):
    page = visit("/storage", token=scoped_token(api, {"environment": environment, "write": False}))
    expect(page.get_by_text("cannot create one")).to_be_visible()
    api.create("data", environment=environment)
    expect(links(page)).to_have_text(["data"])
    expect(page.get_by_role("button", name="Create")).to_have_count(0)


def test_a_token_for_one_file_system_sees_only_that(visit, api, environment):
    mine = api.create("mine", environment=environment).removeprefix("/filesystems/")
    api.create("other", environment=environment)
    page = visit("/storage", token=scoped_token(api, {"filesystem": mine, "write": True}))
    expect(links(page)).to_have_text(["mine"])
    expect(row(page, "mine")).to_contain_text("0 B")
    expect(page.get_by_label("Filter by environment").get_by_role("option")).to_have_text(["All environments", environment])
    expect(page.get_by_role("button", name="Create")).to_have_count(0)


@pytest.mark.long
def test_announces_a_deletion_once(visit, environment):
    page = visit("/storage")
    # The toast would disappear on a timer.
    page.add_init_script("setTimeout = () => 0")
    page.goto(f"/storage?environment={environment}&deleted=%3Cb%3Eold")
    expect(page.get_by_text("Deleted <b>old")).to_be_visible()
    expect(page).to_have_url(f"/storage?environment={environment}")
    page.reload()
    expect(create_button(page)).to_be_visible()
    expect(page.get_by_text("Deleted <b>old")).to_have_count(0)


@pytest.mark.parametrize(("route", "error"), [("filesystems", "Cannot list file systems"), ("usage?*", "Cannot load sizes and health")])
@pytest.mark.long
def test_a_failed_request_is_reported_and_retried(visit, api, environment, route, error):
    api.create("data", environment=environment)
    page = visit(f"/storage?environment={environment}")
    page.route(f"**/v1/{route}", lambda request: request.abort())
    page.reload()
    notice = page.get_by_role("alert").filter(has_text=error)
    expect(notice.get_by_role("button", name="Retry")).to_be_visible()
    page.unroute_all(behavior="wait")
    expect(row(page, "data")).to_contain_text("0 B")
    expect(notice).to_be_hidden()


def test_fits_a_narrow_screen(visit, api, environment):
    api.create("x" * 64, environment=environment)
    page = visit(f"/storage?environment={environment}", viewport=NARROW)
    expect(row(page, "x" * 64).get_by_text("Healthy")).to_be_in_viewport(ratio=1)
    assert not overflows(page)
    screenshot(page, "storage-narrow")
    expect(create_button(open_dialog(page))).to_be_in_viewport(ratio=1)
    assert not overflows(page)


@pytest.mark.long
def test_without_a_majority_the_list_remains_and_creating_fails(visitors, tmp_path):
    with running_cluster(tmp_path / "cluster") as cluster, apis(cluster) as nodes:
        api = nodes[min(nodes)]
        api.create("data")
        page = visitors.open(cluster, "/storage", address=api.address)
        dialog = open_dialog(page)
        api("POST", "/faults", json={"kind": "isolate", "regions": [api("GET", "/status").json()["region"]]})
        expect(page.get_by_text("This node cannot reach a majority")).to_be_visible()

        dialog.get_by_label("Name").fill("more")
        create_button(dialog).click()
        expect(dialog.get_by_role("alert")).to_contain_text(re.compile("majority|leader|in time"))
        screenshot(page, "storage-no-majority")
        dialog.get_by_role("button", name="Cancel").click()
        expect(row(page, "data")).to_contain_text("No majority")
        page.close()
