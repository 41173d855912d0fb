"""The clients and locks of a network file system, and the pages of both kinds during an outage."""

import pytest
from playwright.sync_api import expect

from clusters import running_cluster, wait_for
from dashboards import NARROW, overflows, screenshot
from filesystem_pages import heading, link, names, preview, put, rows, session, tab
from http_api import apis

pytestmark = pytest.mark.one_node


@pytest.mark.long
def test_locks_appear_and_disappear(visitors, cluster, api, name):
    filesystem = api.create(name, "nfs")
    put(api, filesystem, "jobs.db", b"rows")
    page = visitors.open(cluster, f"/apps/default/{name}")
    tab(page, "Clients and locks").click()
    expect(heading(page, "No clients or locks")).to_be_visible()
    with session(api, filesystem) as holder:
        handle = api.perform(holder, "open", path="/jobs.db", mode="write").json()["handle"]
        api.perform(holder, "lock", handle=handle, start=10, length=5, exclusive=True)
        expect(rows(page, "Locks").locator("th, td")).to_contain_text(["/jobs.db", "Exclusive", "10\u201314", "Mount or API session"])
        link(page, "/jobs.db").click()
        expect(preview(page)).to_have_text("rows")
        page.go_back()
    link(page, "How to mount").click()
    expect(heading(page, "Command line")).to_be_visible()


def test_clients_and_delegations_are_listed(visitors, cluster, api, name):
    """The response is canned, because a kernel's NFS client needs privileges."""
    api.create(name, "nfs")
    owner = "Linux NFSv4.1 <b>worker-7</b>"
    held = {"inode": 7, "client": "12", "node": 1, "region": "us-east-1"}
    client = {"number": "12", "owner": owner, "address": "10.0.0.7:811", "version": "4.1", "node": 1, "locks": 1, "lease_left_ms": 61000}
    state = {
        "clients": [client],
        "locks": [{**held, "start": 0, "length": None, "exclusive": False, "owner": "1"}],
        "delegations": [{**held, "path_b64": "L/8=", "granted_at": "2026-01-02T03:04:05Z", "kind": "write", "recalled": True}],
    }
    page = visitors.open(cluster, f"/apps/default/{name}")
    page.route("**/nfs-state", lambda route: route.fulfill(json=state))
    tab(page, "Clients and locks").click()
    expect(rows(page, "NFS clients").locator("th, td")).to_contain_text([owner, "10.0.0.7:811", "NFSv4.1", "61.0 s"])
    expect(rows(page, "Locks").locator("th, td")).to_contain_text(["inode 7", "Shared", "Whole file", owner])
    expect(rows(page, "Delegations").locator("th, td")).to_contain_text([r"/\xFF", "Write Recalled", owner])
    screenshot(page, "filesystem-clients")
    page.set_viewport_size(NARROW)
    assert not overflows(page)
    screenshot(page, "filesystem-clients-narrow")


@pytest.mark.long
def test_isolated_node_explains_the_outage_and_recovers(visitors, tmp_path):
    with running_cluster(tmp_path / "cluster") as cluster, apis(cluster) as nodes:
        serving = next(node for node in cluster.nodes if node["region"] == "eu-west-1")
        api = nodes[serving["id"]]
        put(api, api.create("cache", "nfs", region="us-east-1"), "entry")
        volume = api.create("models", region="us-east-1")
        put(api, volume, "weights", b"local copy", wait="all")
        wait_for(lambda: api.version(volume) == 1)
        page = visitors.open(cluster, "/apps/default/models", address=api.address)
        expect(names(page)).to_have_text(["weights"])

        cluster.cli("fault", "isolate", "eu-west-1")
        link(page, "Browse the last local version (v1) read-only").click()
        expect(page.get_by_text("Version 1, read-only.")).to_be_visible()
        link(page, "weights").click()
        expect(preview(page)).to_have_text("local copy")
        screenshot(page, "filesystem-no-majority")
        tab(page, "History").click()
        expect(rows(page, "Versions")).to_have_count(2)
        tab(page, "Replication").click()
        expect(rows(page, "Replicas").filter(has_text="Unreachable")).to_have_count(2)
        screenshot(page, "filesystem-replication-isolated")

        page.goto("/apps/default/cache?tab=clients")
        outage = page.get_by_text("The primary region, us-east-1, is unavailable.")
        expect(outage).to_be_visible()
        expect(heading(page, "Clients and locks are unavailable")).to_be_visible()
        screenshot(page, "filesystem-primary-down")
        tab(page, "Files").click()
        cluster.cli("fault", "heal")
        expect(names(page)).to_have_text(["entry"])
        expect(outage).to_be_hidden()

        cluster.cli("fault", "kill", "us-east-1")
        expect(outage).to_be_visible()
        cluster.cli("node", "remove", "us-east-1-1", "--force", "--yes")
        expect(page.get_by_text("This file system is lost with the removed node us-east-1-1.")).to_be_visible()
        screenshot(page, "filesystem-lost")
        page.close()
