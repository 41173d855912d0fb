"""The History, Conflicts and Replication tabs of a volume."""

import re

import pytest
from playwright.sync_api import expect

from clusters import REGIONS, wait_for
from dashboards import NARROW, overflows, scoped_token, screenshot
from filesystem_pages import button, confirm, heading, link, names, preview, put, read, rows, session, tab


def commit_conflict(api, filesystem, path):
    with session(api, filesystem) as first, session(api, filesystem) as second:
        put(api, filesystem, path, b"loser", session=first)
        put(api, filesystem, path, b"winner", session=second)
        api.perform(first, "commit")
        assert api.perform(second, "commit").json()["conflicts"]


def test_diff_browse_and_roll_back(visitors, cluster, api, name):
    filesystem = api.create(name)
    page = visitors.open(cluster, f"/apps/default/{name}?tab=history")
    expect(heading(page, "No commits yet")).to_be_visible()
    put(api, filesystem, "model", b"first", message="<b>Train</b>")
    put(api, filesystem, "model", b"second", message="Retrain")
    put(api, filesystem, b"notes-\xff", b"notes")
    expect(rows(page, "Versions")).to_contain_text(["No message", "Retrain", "<b>Train</b>", "Volume created"])

    link(page, "v2").click()
    expect(rows(page, "Changes")).to_have_text([re.compile("Modified/model")])
    page.get_by_label("To version").fill("3")
    button(page, "Compare").click()
    page.reload()
    expect(rows(page, "Changes")).to_have_text([re.compile("Modified/model"), re.compile(r"Added/notes-\\xFF")])
    screenshot(page, "filesystem-diff")
    link(page, r"/notes-\xFF").click()
    expect(preview(page)).to_have_text("notes")
    page.go_back()
    page.get_by_label("To version").fill("99")
    button(page, "Compare").click()
    expect(page.get_by_role("tabpanel").get_by_role("alert")).to_contain_text("Cannot compare the versions.")
    link(page, "All versions").click()

    link(page, "Browse v1").click()
    expect(names(page)).to_have_text(["model"])
    expect(page.get_by_role("tabpanel").get_by_role("button", name=re.compile("Delete|Upload|New folder"))).to_have_count(0)
    link(page, "model").click()
    expect(preview(page)).to_have_text("first")
    with page.expect_download() as download:
        link(page, "Download").click()
    assert download.value.path().read_bytes() == b"first"
    link(page, "Go to the newest version").click()
    expect(preview(page)).to_have_text("second")

    tab(page, "History").click()
    button(page, "Roll back to v1").click()
    confirm(page, "Roll back")
    expect(rows(page, "Versions").first).to_contain_text("rollback to v1")
    assert read(api, filesystem, "model") == b"first"
    assert read(api, filesystem, b"notes-\xff") is None


@pytest.mark.long
def test_older_versions_load_on_request(visitors, cluster, api, name):
    filesystem = api.create(name)
    for number in range(51):
        put(api, filesystem, "counter", str(number).encode())
    page = visitors.open(cluster, f"/apps/default/{name}?tab=history", viewport=NARROW)
    expect(rows(page, "Versions")).to_have_count(50)
    assert not overflows(page)
    button(page, "Show older versions").click()
    expect(rows(page, "Versions")).to_have_count(52)


@pytest.mark.long
def test_tags_show_on_listed_and_older_versions(visitors, cluster, api, name):
    filesystem = api.create(name)
    api("PUT", f"{filesystem}/tags/prod", json={})
    page = visitors.open(cluster, f"/apps/default/{name}?tab=history")
    expect(rows(page, "Versions").get_by_title("Tag")).to_have_text(["prod"])

    for number in range(1, 53):
        put(api, filesystem, "counter", str(number).encode())
    longest = "x" * 64
    for tag, version in {"prod": 52, longest: 52, "last-listed": 3, "paper": 2, "baseline": 1, "v1.0": 1}.items():
        api("PUT", f"{filesystem}/tags/{tag}", json={"version": version})
    older = rows(page, "Older tagged versions")
    expect(older).to_contain_text(["v2paper", "v1baselinev1.0"])
    expect(older).to_have_count(2)
    expect(rows(page, "Versions").get_by_title("Tag")).to_have_text(["prod", longest, "last-listed"])
    screenshot(page, "filesystem-tags")
    page.set_viewport_size(NARROW)
    assert not overflows(page)
    screenshot(page, "filesystem-tags-narrow")

    link(older, "Browse v2").click()
    link(page, "counter").click()
    expect(preview(page)).to_have_text("2")
    tab(page, "History").click()
    api("DELETE", f"{filesystem}/tags/paper")
    expect(older).to_have_count(1)
    button(page, "Show older versions").click()
    expect(older).to_have_count(0)
    expect(rows(page, "Versions").nth(51).get_by_title("Tag")).to_have_text(["baseline", "v1.0"])


def test_conflict_shows_the_losing_content_and_is_dismissed(visitors, cluster, api, name):
    filesystem = api.create(name)
    commit_conflict(api, filesystem, "shared.txt")
    page = visitors.open(cluster, f"/apps/default/{name}?tab=conflicts")
    link(page, "View in v1").click()
    expect(preview(page)).to_have_text("loser")
    page.go_back()
    link(page, "/shared.txt").click()
    expect(preview(page)).to_have_text("winner")
    page.go_back()
    button(page, "Dismiss the conflict on /shared.txt").click()
    confirm(page, "Dismiss")
    expect(heading(page, "No conflicts")).to_be_visible()
    with session(api, filesystem) as opened:
        assert api.perform(opened, "conflicts").json()["conflicts"] == []


@pytest.mark.long
def test_replication_follows_commits_and_closes_its_sessions(visitors, cluster, api, name):
    filesystem = api.create(name)
    page = visitors.open(cluster, f"/apps/default/{name}?tab=mount")
    opened, closed = [], []
    page.on("response", lambda response: response.url.endswith("/sessions") and response.ok and opened.append(response))
    page.on("request", lambda request: request.method == "DELETE" and closed.append(request.url.split("/")[-1]))
    tab(page, "Replication").click()
    expect(rows(page, "Lag by region").get_by_role("rowheader")).to_have_text(sorted(REGIONS))
    put(api, filesystem, "file", b"content", wait="all")
    expect(rows(page, "Lag by region")).to_contain_text(["Up to datev1"] * 3)
    expect(rows(page, "Replicas")).to_contain_text(["v1"] * 3)
    expect(rows(page, "Replicas").filter(has_text="Leader")).to_have_count(1)
    first = opened[0].json()["session"]
    # Playwright delivers events only during its own calls.
    wait_for(lambda: page.title() and first in closed)


def test_read_only_token_cannot_roll_back_or_dismiss(visitors, cluster, api, name):
    filesystem = api.create(name)
    commit_conflict(api, filesystem, "shared.txt")
    token = scoped_token(api, {"filesystem": filesystem.split("/")[-1], "write": False})
    page = visitors.open(cluster, f"/apps/default/{name}?tab=history", token=token, address=api.address)
    expect(rows(page, "Versions")).to_have_count(3)
    expect(page.get_by_role("tabpanel").get_by_role("button")).to_have_count(0)
    tab(page, "Conflicts").click()
    expect(rows(page, "Conflicts")).to_have_count(1)
    expect(page.get_by_role("tabpanel").get_by_role("button")).to_have_count(0)


@pytest.mark.long
def test_a_tag_is_moved_and_rolled_back(visitors, cluster, api, name):
    filesystem = api.create(name)
    for content in (b"1", b"2"):
        put(api, filesystem, "model", content)
    api("PUT", f"{filesystem}/tags/prod", json={"version": 1}, client="<b>ci</b>")
    follower = {"id": "1", "name": "pod default/server", "region": REGIONS[0], "tag": "prod", "version": 1, "sequence": 1}
    api("POST", f"{filesystem}/followers", json=follower)
    page = visitors.open(cluster, f"/apps/default/{name}?tab=history")
    expect(rows(page, "Tags")).to_contain_text(["<b>ci</b>, admin"])

    button(page, "Tag v2").click()
    page.get_by_role("dialog").get_by_label("Name").fill("prod")
    confirm(page, "Tag")
    expect(rows(page, "Followers")).to_contain_text([f"pod default/server{REGIONS[0]}prodv1 Has not moved"])
    screenshot(page, "filesystem-release")
    button(page, "Roll back prod").click()
    confirm(page, "Roll back")
    expect(rows(page, "Recent moves of tags")).to_contain_text(["v2 to v1dashboard", "v1 to v2dashboard", "Created on v1"])
    assert api("GET", f"{filesystem}/tags/prod").json()["version"] == 1


def test_changes_that_are_set_aside_are_shown_and_applied(visitors, cluster, api, name):
    filesystem = api.create(name)
    with session(api, filesystem) as dead:
        put(api, filesystem, "log", b"old", session=dead)
        put(api, filesystem, "data", b"newer")
        assert api.perform(dead, "commit", recovered=True).json()["conflicts"][0]["set_aside"]
    page = visitors.open(cluster, f"/apps/default/{name}?tab=conflicts")
    link(page, "View in v2").click()
    expect(link(page, "log")).to_be_visible()
    page.go_back()
    button(page, "Apply the changes under /").click()
    confirm(page, "Apply")
    expect(heading(page, "No conflicts")).to_be_visible()
    assert [api("GET", f"{filesystem}/files/{path}").content for path in ("log", "data")] == [b"old", b"newer"]
