"""Side by side: the probe, its charts, and the fault buttons."""

import re
import time
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from clusters import REGIONS, running_cluster, wait_for
from dashboards import NARROW, overflows, scoped_token, screenshot
from http_api import apis

PRIMARY, SECOND, THIRD = REGIONS
VOLUME, NFS = KINDS = ["Volume", "Network file system"]
HEALTHY = "Reads and writes succeed in all 3 regions"
# Restarting a node and electing leaders takes long on a busy machine.
RECOVERY_MS = 120_000
# Answers the page's probe requests from `window.answers`. Each kind has "hang", "unreachable", or each region's ms (null: failed).
SCRIPTED_PROBE = """([regions, kinds]) => {
  const realFetch = window.fetch;
  window.fetch = async (url, options) => {
    if (url !== "/v1/probe") return realFetch(url, options);
    const answer = () => window.answers[kinds[JSON.parse(options.body).filesystem]];
    while (answer() === "hang") await new Promise((resolve) => setTimeout(resolve, 500));
    if (answer() === "unreachable") throw new TypeError("Failed to fetch");
    const results = answer().map((ms) => (ms == null ? { error: "timed out" } : { ms }));
    const samples = results.map((result, index) => ({ region: regions[index], node: index + 1, read: result, write: result }));
    // A real Response would deliver its body outside the test's clock.
    return { ok: true, arrayBuffer: async () => new TextEncoder().encode(JSON.stringify({ samples })).buffer };
  };
}"""


@pytest.fixture(scope="module")
def world(isolated_environment, tmp_path_factory):
    """Three regions with real distances, for the tests that inject faults."""
    with running_cluster(tmp_path_factory.mktemp("side-by-side") / "cluster", map="aws") as own:
        yield own


@pytest.fixture
def nodes(world):
    """The API of each region's node. Heals the cluster after the test."""
    regions = {node["id"]: node["region"] for node in world.nodes}
    with apis(world) as by_id:
        by_region = {regions[node]: api for node, api in by_id.items()}
        wait_for(lambda: all(sees_all_nodes(api) for api in by_region.values()))
        yield by_region
        # A page's own request to heal can still be in flight.
        wait_for(lambda: by_region[SECOND].http.delete("/faults", timeout=120).is_success, timeout=120)


@pytest.fixture
def manager(api, name):
    """A token that may manage only the new environment `name`, so that the test sees no other probe."""
    api("POST", "/environments", json={"name": name})
    return {"token": scoped_token(api, {"environment": name, "write": True}), "address": api.address}


def sees_all_nodes(api):
    return all(node["reachable"] and node["state"] == "ready" for node in api("GET", "/cluster").json()["nodes"])


def faults(api):
    return [(fault["kind"], sorted(fault["regions"])) for fault in api("GET", "/cluster").json()["faults"]]


def running_apps(api, environment):
    return [app for app in api("GET", "/apps", environment=environment).json()["apps"] if app["state"] == "running"]


def filesystems(api, environment):
    return api("GET", "/filesystems", environment=environment).json()["filesystems"]


def probe_app(api, environment, other_than=None):
    """Waits for a running app that owns both file systems."""
    return wait_for(
        lambda: next((app for app in running_apps(api, environment) if len(app["filesystems"]) == 2 and app["id"] != other_than), None)
    )


def button(page, label):
    return page.get_by_role("button", name=label, exact=True)


def status(page, kind):
    return page.get_by_role("status", name=kind, exact=True)


def current_value(page, kind, region):
    return page.get_by_role("figure", name=f"{kind} latency").get_by_role("listitem").filter(has_text=region)


def strip(page, kind, region, operation):
    return page.get_by_role("figure", name=f"{kind} availability").get_by_role("img", name=f"{region} {operation}s")


def expect_healthy(page):
    for kind in KINDS:
        expect(status(page, kind)).to_contain_text(HEALTHY, timeout=RECOVERY_MS)


def heal(page, api):
    button(page, "Heal").click()
    expect(page.get_by_role("status", name="Active faults")).to_have_text("No active faults", timeout=RECOVERY_MS)
    wait_for(lambda: faults(api) == [])


@pytest.mark.long
def test_killing_the_primary_region_stops_nfs_but_not_the_volume(visitors, world, nodes):
    page = visitors.open(world, "/compare", address=nodes[PRIMARY].address)
    # The page leaves the region that it offers to kill.
    page.wait_for_url(lambda url: urlsplit(url).netloc != nodes[PRIMARY].address)
    expect_healthy(page)
    for kind in KINDS:
        for region in REGIONS:
            expect(current_value(page, kind, region)).to_contain_text(re.compile(r"\d m?s"))
            for operation in ["read", "write"]:
                expect(strip(page, kind, region, operation).locator(".ok").first).to_be_attached()
    screenshot(page, "compare-healthy")

    button(page, f"Kill {PRIMARY}").click()
    expect(page.get_by_role("img", name="Latency of reads").first).to_contain_text(f"{PRIMARY} killed")
    expect(status(page, NFS)).to_have_text(f"Unavailable in every region: its primary, {PRIMARY}, is down")
    assert page.locator("#faster").text_content() == ""
    expect(status(page, VOLUME)).to_have_text(re.compile(f"Reads and writes succeed in 2 of 3 regions; leader: ({SECOND}|{THIRD})"))
    assert faults(nodes[SECOND]) == [("kill", [PRIMARY])]
    page.get_by_role("radio", name="Write").check()
    expect(page.get_by_role("img", name="Latency of writes")).to_have_count(2)
    expect(current_value(page, VOLUME, PRIMARY)).to_contain_text("Node down")
    for region in [SECOND, THIRD]:
        expect(current_value(page, VOLUME, region)).to_contain_text(re.compile(r"\d m?s"))
        expect(current_value(page, NFS, region)).to_contain_text("Failed")
        expect(strip(page, NFS, region, "write").locator(".failed").first).to_be_attached()
    screenshot(page, "compare-killed")

    # A probe that starts now cannot set up its network file system, and measures the volume meanwhile.
    button(page, "Pause").click()
    button(page, "Resume").click()
    expect(status(page, NFS)).to_contain_text(f"Cannot create it in {PRIMARY}")
    expect(status(page, VOLUME)).to_contain_text("Reads and writes succeed in 2 of 3 regions")
    screenshot(page, "compare-setup-failed")

    heal(page, nodes[SECOND])
    expect_healthy(page)


@pytest.mark.long
def test_slowing_a_link_and_cutting_off_a_region(visitors, world, nodes):
    page = visitors.open(world, "/compare", address=nodes[SECOND].address)
    expect_healthy(page)
    active = page.get_by_role("status", name="Active faults")
    page.get_by_label("Link to slow").select_option(f"{PRIMARY} ↔ {SECOND}")
    button(page, "Slow link").click()
    expect(active).to_have_text(f"{PRIMARY} ↔ {SECOND} +300 ms")
    wait_for(lambda: faults(nodes[SECOND]) == [("slow", sorted([PRIMARY, SECOND]))])
    expect(current_value(page, NFS, SECOND)).to_contain_text(re.compile(r" ([3-9]\d\d ms|\d\.\d s)"))

    page.get_by_label("Region to cut off").select_option(THIRD)
    button(page, "Cut off").click()
    expect(active).to_contain_text(f"{THIRD} cut off")
    # The region still reads its own replica of the volume, and can write neither kind.
    expect(current_value(page, NFS, THIRD)).to_contain_text("Failed")
    expect(status(page, VOLUME)).to_contain_text("Reads succeed in all 3 regions, writes in 2")
    screenshot(page, "compare-cut-off")

    heal(page, nodes[SECOND])
    expect_healthy(page)


@pytest.mark.long
def test_a_kind_is_called_faster_only_while_it_is(visitors, cluster, api, manager, name):
    fast, slow, slower, failed = ([ms] * 3 for ms in [1, 100, 500, None])
    everywhere = "reads faster in 3 regions, and writes faster in 3 regions."
    page = visitors.open(cluster, **manager)
    page.clock.install()
    page.goto("/compare")
    probe_app(api, name)
    page.evaluate("answers => window.answers = answers", {"volume": slow, "nfs": fast})
    page.evaluate(SCRIPTED_PROBE, [REGIONS, {each["id"]: each["kind"] for each in filesystems(api, name)}])
    expect(current_value(page, VOLUME, PRIMARY)).to_contain_text("100 ms")
    expect(current_value(page, NFS, PRIMARY)).to_contain_text("1.0 ms")
    page.clock.pause_at(time.time() + 60)

    def sentence_after(seconds, *, volume=slow, nfs=fast):
        page.evaluate("answers => window.answers = answers", {"volume": volume, "nfs": nfs})
        page.clock.run_for(seconds * 1000)
        return page.locator("#faster").text_content()

    assert sentence_after(4) == f"NFS {everywhere}"
    for outage in [{"nfs": failed}, {"volume": failed}, {"nfs": failed, "volume": failed}, {"nfs": "unreachable"}]:
        assert sentence_after(2, **outage) == "", outage
        # Successes from before the outage do not count.
        assert sentence_after(2) == "", outage
        assert sentence_after(3) == f"NFS {everywhere}", outage

    assert sentence_after(3, nfs="hang") == ""
    assert "Waiting" in status(page, NFS).text_content()
    assert HEALTHY in status(page, VOLUME).text_content()
    assert sentence_after(4) == f"NFS {everywhere}"

    # The latest values contradict the medians at first.
    assert sentence_after(2, nfs=slower) == ""
    assert sentence_after(10, nfs=slower) == f"The volume {everywhere}"
    assert sentence_after(2, nfs=[500, None, None]) == f"The volume reads faster in {PRIMARY}, and writes faster in {PRIMARY}."

    button(page, "Pause").click()
    assert page.locator("#faster").text_content() == ""


@pytest.mark.long
def test_the_page_moves_before_its_own_region_is_cut_off(visitors, world, nodes):
    page = visitors.open(world, "/compare", address=nodes[THIRD].address)
    page.get_by_label("Region to cut off").select_option(THIRD)
    button(page, "Cut off").click()
    expect(page.get_by_text("Press “Cut off” again")).to_be_visible()
    expect(page.get_by_label("Region to cut off")).to_have_value(THIRD)
    assert urlsplit(page.url).netloc != nodes[THIRD].address
    # The query that explains the move injects nothing.
    expect(status(page, VOLUME)).to_contain_text("succeed")
    assert faults(nodes[SECOND]) == []


@pytest.mark.long
def test_pausing_and_leaving_remove_the_data(visitors, cluster, api, manager, name):
    page = visitors.open(cluster, "/compare", **manager)
    first = probe_app(api, name)
    assert first["name"] == "dashboard-probe"
    expect(page.get_by_text("Fault injection needs a local cluster")).to_be_visible()
    expect(button(page, "Heal")).to_have_count(0)

    button(page, "Pause").click()
    expect(status(page, VOLUME)).to_contain_text("Paused")
    wait_for(lambda: running_apps(api, name) == [] and filesystems(api, name) == [])

    button(page, "Resume").click()
    probe_app(api, name, other_than=first["id"])
    page.goto("about:blank")
    wait_for(lambda: running_apps(api, name) == [] and filesystems(api, name) == [])
    # The page stopped its app; the lease did not have to expire.
    assert "finished" in [app["state"] for app in api("GET", "/apps", environment=name).json()["apps"] if app["id"] != first["id"]]


@pytest.mark.long
def test_the_probe_restarts_when_its_app_is_stopped(visitors, cluster, api, manager, name):
    page = visitors.open(cluster, "/compare", **manager)
    first = probe_app(api, name)
    api("POST", f"/apps/{first['id']}/stop", json={})
    probe_app(api, name, other_than=first["id"])
    expect_healthy(page)
    page.goto("about:blank")
    wait_for(lambda: filesystems(api, name) == [])


def test_a_read_only_token_gets_no_probe_and_no_buttons(visitors, cluster, api, name):
    api("POST", "/environments", json={"name": name})
    token = scoped_token(api, {"environment": name, "write": False})
    page = visitors.open(cluster, "/compare", token=token, address=api.address)
    expect(page.get_by_role("heading", name="This token cannot run the probe")).to_be_visible()
    expect(page.get_by_role("main").get_by_role("button")).to_have_count(0)
    assert api("GET", "/apps", environment=name).json()["apps"] == []
    screenshot(page, "compare-read-only")


@pytest.mark.long
def test_it_fits_a_laptop_and_a_phone(visitors, world, nodes):
    page = visitors.open(world, "/compare", address=nodes[SECOND].address, color_scheme="dark")
    expect_healthy(page)
    expect(button(page, f"Kill {PRIMARY}")).to_be_in_viewport(ratio=1)
    for kind in KINDS:
        expect(page.get_by_role("figure", name=f"{kind} availability")).to_be_in_viewport(ratio=1)
    screenshot(page, "compare-dark")
    page.set_viewport_size(NARROW)
    wait_for(lambda: not overflows(page))
    screenshot(page, "compare-narrow")
