"""The trash on the storage page, and the snapshots of a network file system."""

import pytest
from playwright.sync_api import expect

from dashboards import NARROW, overflows, scoped_token, screenshot
from filesystem_pages import button, confirm, heading, link, put, read, rows, tab

pytestmark = pytest.mark.one_node

TRASH = "Recently deleted"
TIME = "2026-01-02T12:00:00Z"


@pytest.fixture
def visit(visitors, cluster, api):
    """Opens a page on the node that `api` uses, which already knows the test's tokens and file systems."""
    return lambda path, **options: visitors.open(cluster, path, address=api.address, **options)


def failure(status, code, cause):
    """A handler that answers with an error of the API."""
    return lambda route: route.fulfill(status=status, json={"error": {"code": code, "cause": cause, "hint": ""}})


def test_a_deleted_file_system_is_undeleted(visit, api, name):
    filesystem = api.create(name, "nfs")
    put(api, filesystem, "file", b"kept")
    page = visit(f"/apps/default/{name}")
    button(page, "Delete network file system").click()
    expect(page.get_by_role("dialog")).to_contain_text("you can undelete it")
    expect(page.get_by_role("dialog")).not_to_contain_text("cannot be undone")
    page.get_by_role("dialog").get_by_role("textbox").fill(name)
    button(page.get_by_role("dialog"), "Delete").click()

    expect(button(page, f"Undelete {name}")).to_be_visible()
    page.get_by_role("searchbox").fill(name)
    [entry] = api("GET", "/trash", kind="nfs", name=name).json()["filesystems"]
    expect(rows(page, TRASH).locator("th, td")).to_contain_text([name, "NFS", "main", entry["deleted_by"], "Undelete"])
    screenshot(page, "storage-trash")
    button(page, f"Undelete {name}").click()
    expect(link(page, name)).to_be_visible()
    expect(heading(page, TRASH)).to_have_count(0)
    assert read(api, filesystem, "file") == b"kept"


def test_a_taken_name_asks_for_another(visit, api, name):
    older, newer = api.create(name), api.create(f"{name}-newer")
    api("DELETE", older)
    api("PATCH", newer, json={"name": name})
    api("DELETE", newer)
    api.create(name)
    page = visit(f"/storage?search={name}")
    expect(rows(page, TRASH)).to_have_count(2)
    button(rows(page, TRASH).last, f"Undelete {name}").click()
    dialog = page.get_by_role("dialog")
    for refused, message in {name: "choose another name", "a/b": "Invalid"}.items():
        dialog.get_by_label("New name").fill(refused)
        button(dialog, "Undelete").click()
        expect(dialog.get_by_role("alert")).to_contain_text(message)
    dialog.get_by_label("New name").fill(f"{name}-old")
    confirm(page, "Undelete")
    expect(link(page, f"{name}-old")).to_be_visible()
    expect(rows(page, TRASH)).to_have_count(1)
    assert api("GET", older).json()["name"] == f"{name}-old"


def test_an_ephemeral_file_system_warns_that_deletion_is_final(visit, api, name):
    app = api("POST", "/apps", json={"name": name, "lease_s": 3600}).json()["id"]
    id = api("POST", "/filesystems", json={"kind": "volume", "mode": "ephemeral", "owner": app}).json()["id"]
    page = visit(f"/apps/default/{id}")
    button(page, "Delete volume").click()
    expect(page.get_by_role("dialog")).to_contain_text("It cannot be undone.")


def test_a_long_trash_is_cut_short_and_shown_as_text(visit):
    entry = {"name": "x" * 64, "kind": "volume", "environment": "main", "deleted_by": "<b>ci</b>", "deleted_at": TIME, "expires_at": TIME}
    page = visit("/storage")
    page.route("**/v1/trash", lambda route: route.fulfill(json={"filesystems": [{**entry, "id": f"vo-{n}"} for n in range(51)]}))
    page.reload()
    expect(rows(page, TRASH)).to_have_count(50)
    expect(page.get_by_text("These are the latest 50 of 51.")).to_be_visible()
    expect(rows(page, TRASH).first.locator("td")).to_contain_text(["Jan 2, 2026", "<b>ci</b>", "Jan 2, 2026"])
    page.set_viewport_size(NARROW)
    assert not overflows(page)
    page.get_by_role("searchbox").fill("vo-50")
    expect(rows(page, TRASH)).to_have_count(1)
    screenshot(page, "storage-trash-narrow")


def test_the_list_works_without_the_trash(visit, api, name):
    api.create(name)
    page = visit(f"/storage?search={name}")
    page.route("**/v1/trash", failure(503, "unavailable", "the catalog has no leader"))
    page.reload()
    expect(link(page, name)).to_be_visible()
    expect(page.get_by_role("alert")).to_contain_text("Cannot list deleted file systems")


def test_a_reader_can_neither_undelete_nor_take_a_snapshot(visit, api, name):
    api("POST", "/environments", json={"name": name})
    api("DELETE", api.create("gone", environment=name))
    api("POST", f"{api.create('share', 'nfs', environment=name)}/snapshots", json={"name": "first"})
    page = visit("/storage", token=scoped_token(api, {"environment": name, "write": False}))
    expect(rows(page, TRASH).get_by_role("rowheader")).to_have_text(["gone"])
    expect(rows(page, TRASH).get_by_role("button")).to_have_count(0)
    link(page, "share").click()
    tab(page, "Snapshots").click()
    expect(page.get_by_text(f"atoll nfs restore share /path --at first --env {name}")).to_be_visible()
    expect(button(page, "Take snapshot")).to_have_count(0)


def test_snapshots_are_taken_and_listed(visit, cluster, api, name):
    filesystem = api.create(name, "nfs")
    put(api, filesystem, "path", b"old")
    page = visit(f"/apps/default/{name}?tab=snapshots")
    expect(heading(page, "No snapshots")).to_be_visible()
    expect(page.get_by_text("No snapshots are scheduled.")).to_be_visible()
    button(page, "Take snapshot").click()
    confirm(page, "Take snapshot")
    expect(rows(page, "Snapshots")).to_have_count(1)

    button(page, "Take snapshot").click()
    dialog = page.get_by_role("dialog")
    dialog.get_by_label("Name").fill("auto-1")
    button(dialog, "Take snapshot").click()
    expect(dialog.get_by_role("alert")).to_contain_text("auto-")
    dialog.get_by_label("Name").fill("before")
    confirm(page, "Take snapshot")
    expect(rows(page, "Snapshots").first.get_by_role("rowheader")).to_have_text("before")

    put(api, filesystem, "path", b"new")
    expect(page.get_by_role("tabpanel").locator("pre")).to_have_text(f"atoll nfs restore {name} /path --at before")
    cluster.cli("nfs", "restore", name, "/path", "--at", "before")
    assert read(api, filesystem, "path") == b"old"
    page.reload()
    expect(rows(page, "Snapshots").first.get_by_role("rowheader")).to_contain_text("expires")
    screenshot(page, "filesystem-snapshots")
    page.set_viewport_size(NARROW)
    assert not overflows(page)
    screenshot(page, "filesystem-snapshots-narrow")


def test_the_schedule_is_described(visit, api, name):
    filesystem = api.create(name, "nfs")
    page = visit(f"/apps/default/{name}?tab=snapshots")
    for every_s, keep, text in [
        (3600, 24, "every hour if anything has changed. The newest 24 scheduled snapshots are kept."),
        (5400, 1, "every 90 minutes if anything has changed. The newest scheduled snapshot is kept."),
    ]:
        api("PUT", f"{filesystem}/snapshot-schedule", json={"every_s": every_s, "keep": keep})
        page.reload()
        expect(page.get_by_role("tabpanel")).to_contain_text(text)
