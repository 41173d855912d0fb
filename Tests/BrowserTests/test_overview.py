"""The Overview page and the layout around it, on a cluster with the latencies of the aws map."""

import itertools
import json
import re
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from clusters import REGIONS, running_cluster
from dashboards import NARROW, overflows, scoped_token, screenshot
from http_api import apis

TIME = re.compile(r"^[\d.]+ m?s$")
UNREACHABLE = "The node that serves this page is unreachable."
NO_MAJORITY = "This node cannot reach a majority of the cluster."
SERVING, SECOND, THIRD = (f"{region}-1" for region in REGIONS)
CROWD = {
    "us-east-1": (39, -77), "us-east-2": (40, -83), "ca-central-1": (45, -74), "us-west-2": (46, -120),
    "eu-west-1": (53, -6), "eu-west-2": (52, 0), "eu-west-3": (49, 2), "eu-central-1": (50, 9),
    "ap-northeast-1": (36, 140), "ap-northeast-3": (35, 136), "ap-southeast-2": (-34, 151), "sa-east-1": (-24, -47),
}  # fmt: skip
UNLOCATED = dict.fromkeys("abcde", (None, None))
WIDE = {"width": 1280, "height": 800}


@pytest.fixture(scope="module")
def world(isolated_environment, tmp_path_factory):
    """A cluster for faults. Each test clears its own."""
    with running_cluster(tmp_path_factory.mktemp("overview") / "cluster", map="aws") as own:
        yield own


@pytest.fixture
def world_api(world):
    with apis(world) as nodes:
        yield nodes[min(nodes)]


@pytest.fixture
def page(visitors, world, world_api):
    opened = visitors.open(world, address=world_api.address)
    expect(node_row(opened, SERVING)).to_contain_text("Serves this page")
    return opened


@pytest.fixture
def open_with_status(visitors, world, world_api):
    """Opens the page on a real status with some fields replaced, for states that would need many nodes or a quiet machine.

    `change_status` replaces more fields later.
    """

    def open_page(viewport=NARROW, **fields):
        status = json.dumps(world_api("GET", "/cluster").json() | fields)
        script = f"""window.clusterStatus = JSON.parse({json.dumps(status)});
        window.EventSource = class extends EventTarget {{
            send = () => this.dispatchEvent(new MessageEvent("cluster", {{ data: JSON.stringify(clusterStatus) }}));
            timer = setInterval(this.send, 500);
            close() {{ clearInterval(this.timer); }}
        }};"""
        page = visitors.open(world, viewport=viewport)
        page.add_init_script(script)
        page.reload()
        return page

    return open_page


def change_status(page, **fields):
    page.evaluate("fields => Object.assign(clusterStatus, fields)", fields)


def partial_fault(kind, node, peer=None, relay=None):
    return {"kind": kind, "node": node, "peer": peer, "relay": relay, "condition": f"{node} has a fault.", "advice": "Check it."}


def row(page, table, heading):
    return page.get_by_role("table", name=table).get_by_role("row").filter(has=page.get_by_role("rowheader", name=heading))


def node_row(page, name):
    return row(page, "Nodes", name)


def link_cell(page, origin, target):
    return row(page, "Round trips between regions", origin).get_by_role("cell").nth(REGIONS.index(target))


def region_map(page):
    return page.get_by_role("img", name="Map of the regions")


def map_label(page, text):
    return region_map(page).locator("text").get_by_text(text, exact=True)


def problems(page, text):
    return page.get_by_role("region", name="Needs attention").get_by_role("listitem").filter(has_text=text)


def timeline(page):
    return page.get_by_role("list", name="Timeline")


def banner(page, text):
    return page.locator("#banner").filter(has_text=text)


def colliding_labels(page):
    """Pairs of labels on the map that overlap."""
    script = "map => [...map.querySelectorAll('rect')].map(label => label.getBoundingClientRect().toJSON())"
    boxes = page.locator("#map").evaluate(script)
    assert boxes
    pairs = itertools.combinations(boxes, 2)
    return [(a, b) for a, b in pairs if all(a[low] < b[high] and b[low] < a[high] for low, high in [("left", "right"), ("top", "bottom")])]


def test_shows_regions_round_trips_and_nodes(page):
    for origin, target in itertools.permutations(REGIONS, 2):
        expect(link_cell(page, origin, target)).to_have_text(TIME)
    expect(region_map(page).get_by_text(TIME)).to_have_count(3)
    expect(map_label(page, "Tokyo")).to_be_visible()
    expect(region_map(page).locator(".land")).to_be_visible()
    for node in (SERVING, SECOND, THIRD):
        expect(node_row(page, node)).to_contain_text("Alive")
        expect(page.get_by_role("meter", name=f"Disk use of {node}")).to_be_visible()
    expect(page.get_by_role("table", name="Nodes").get_by_text("Catalog")).to_have_count(1)
    screenshot(page, "overview")


@pytest.mark.long
def test_selecting_a_region_shows_only_its_links(page):
    menu, arcs = page.get_by_label("Links from"), region_map(page).locator(".arc")
    expect(arcs).to_have_count(3)
    menu.select_option("eu-west-1")
    expect(arcs).to_have_count(2)
    map_label(page, "us-east-1").click()
    expect(menu).to_have_value("us-east-1")
    menu.select_option(label="All regions")
    expect(arcs).to_have_count(3)


@pytest.mark.parametrize("viewport", [WIDE, NARROW], ids=["wide", "narrow"])
@pytest.mark.parametrize("places", [CROWD, UNLOCATED], ids=["twelve", "unlocated"])
@pytest.mark.long
def test_many_regions_stay_legible(open_with_status, places, viewport):
    regions = [{"name": name, "title": None, "latitude": north, "longitude": east} for name, (north, east) in places.items()]
    page = open_with_status(viewport, regions=regions)
    for region in places:
        expect(map_label(page, region)).to_be_visible()
    expect(region_map(page).locator(".arc")).to_have_count(len(places) - 1)
    expect(region_map(page).locator(".land")).to_have_count(1 if places is CROWD else 0)
    assert colliding_labels(page) == []
    assert not overflows(page)


def test_problems_show_commands_as_code_and_names_as_text(open_with_status):
    problem = {"severity": "warning", "message": "Volume <b>x</b> has no leader.", "hint": "Run `atoll doctor` now."}
    item = problems(open_with_status(problems=[problem]), problem["message"])
    expect(item).to_contain_text("Warning")
    expect(item.get_by_role("code")).to_have_text("atoll doctor")
    expect(open_with_status(problems=[]).get_by_text("Nothing needs attention.")).to_be_visible()


@pytest.mark.parametrize("viewport", [WIDE, NARROW], ids=["wide", "narrow"])
def test_partial_faults_are_drawn(open_with_status, world_api, viewport):
    first, second, third = REGIONS
    real = world_api("GET", "/cluster").json()["nodes"]
    healthy = {"reachable": True, "gossip": "alive"}
    nodes = [node | healthy | {"id": node["id"] + 100 * n, "name": f"{node['region']}-{n + 1}"} for node in real for n in range(3)]
    pairs = [(f"{first}-{a}", f"{second}-{b}") for a, b in itertools.product("123", repeat=2)]
    cuts = [partial_fault("cut_link", *ends, relay=THIRD) for pair in pairs for ends in (pair, pair[::-1])]
    stalled = f"{third}-2"
    page = open_with_status(viewport, nodes=nodes, partial_faults=[*cuts, partial_fault("stalled_disk", stalled)])
    expect(region_map(page).locator(".arc.bad")).to_have_count(1)
    for label in ("cut", f"{stalled}: disk stalled"):
        expect(map_label(page, label)).to_be_visible()
    if viewport is WIDE:
        expect(map_label(page, f"via {THIRD}")).to_be_visible()
    expect(region_map(page)).to_have_accessible_description(
        f"The disk of {stalled} is stalled. Links between {first} and {second}: cut, via {THIRD}."
    )
    expect(link_cell(page, second, first)).to_contain_text(f"via {THIRD}")
    expect(node_row(page, stalled)).to_contain_text("Stalled")
    expect(page.get_by_role("table", name="Nodes").get_by_text("Link cut")).to_have_count(6)
    assert colliding_labels(page) == []
    assert not overflows(page)
    screenshot(page, f"overview-partial-faults-{viewport['width']}")

    change_status(page, partial_faults=[partial_fault("cut_link", THIRD, stalled)])
    expect(region_map(page)).to_have_accessible_description(f"Links within {third}: 1 of 3 cut, no relay.")
    expect(map_label(page, "2 nodes: link cut")).to_be_visible()
    expect(link_cell(page, third, third)).to_contain_text("1 of 3 cut")
    expect(region_map(page).locator(".arc.bad")).to_have_count(0)

    change_status(page, partial_faults=[])
    expect(region_map(page).locator(".place.good")).to_have_count(3)
    expect(page.get_by_role("table", name="Nodes").get_by_text(re.compile("Link cut|Stalled"))).to_have_count(0)


def test_timeline_shows_text_and_keeps_the_readers_place(open_with_status):
    page = open_with_status(timeline=[])
    expect(page.get_by_role("region", name="Timeline")).to_contain_text("No recent faults")
    now = datetime(2026, 3, 10, 12, tzinfo=UTC)
    page.clock.set_fixed_time(now)
    older = [{"time": f"2026-03-05T12:00:{59 - n}.5Z", "kind": "move", "message": f"Volume '<b>{n}</b>' moved."} for n in range(50)]
    change_status(page, timeline=older)
    entries = timeline(page).get_by_role("listitem")
    expect(entries).to_have_count(50)
    expect(entries.first).to_have_text(re.compile(r"^Mar [56], \d+:\d\d:59\s[AP]MMoveVolume '<b>0</b>' moved\.$"))
    assert not overflows(page)

    reading = timeline(page).get_by_text(older[30]["message"])
    timeline(page).focus()
    reading.scroll_into_view_if_needed()
    reading.select_text()
    position = reading.bounding_box()
    newest = {"time": now.isoformat(), "kind": "fault", "message": f"The disk of {SECOND} stalled."}
    change_status(page, timeline=[newest, newest, *older[:-2]])
    expect(entries.filter(has_text=newest["message"])).to_have_count(2)
    expect(entries.first).to_have_text(re.compile(r"^\d+:\d\d:00\s[AP]MFault"))
    expect(entries).to_have_count(50)
    expect(timeline(page)).to_be_focused()
    assert page.evaluate("() => getSelection().toString()") == older[30]["message"]
    assert reading.bounding_box() == pytest.approx(position, abs=1)


def test_stalled_disk_is_marked_and_stays_in_the_timeline(page, world):
    marks = [node_row(page, THIRD).get_by_text("Stalled"), map_label(page, "disk stalled")]
    try:
        world.cli("fault", "stall", THIRD)
        for mark in marks:
            expect(mark).to_be_visible()
        screenshot(page, "overview-disk-stalled")
    finally:
        world.cli("fault", "heal")
    for mark in marks:
        expect(mark).to_have_count(0)
    entries = timeline(page).get_by_role("listitem").filter(has_text=THIRD).filter(has_text="disk")
    for kind in ("Fault", "Recovery"):
        expect(entries.filter(has=page.get_by_text(kind, exact=True)).first).to_be_visible()


@pytest.mark.long
def test_leaders_follow_the_catalog_and_link_to_their_pages(page, world_api, name):
    expect(page.get_by_role("heading", name="No file systems")).to_be_visible()
    url = world_api.create(name)
    leader = row(page, "Leaders by file system", name)
    expect(leader).to_contain_text(re.compile("|".join([SERVING, SECOND, THIRD])))
    expect(leader.get_by_role("link")).to_have_attribute("href", f"/apps/default/{name}")
    expect(page.get_by_role("table", name="Nodes")).to_contain_text("1 file system")
    world_api("DELETE", url)
    expect(page.get_by_role("heading", name="No file systems")).to_be_visible()


def test_scoped_token_sees_only_its_leaders(visitors, world, world_api, name):
    api = world_api
    urls = [api.create(f"{name}-{suffix}") for suffix in ("mine", "other")]
    token = scoped_token(api, {"filesystem": urls[0].split("/")[-1], "write": False})
    page = visitors.open(world, token=token, address=api.address)
    expect(page.get_by_role("table", name="Leaders by file system").get_by_role("link")).to_have_text([f"{name}-mine"])
    for url in urls:
        api("DELETE", url)


@pytest.mark.long
def test_slowed_and_cut_links_are_marked(page, world):
    _, second, third = REGIONS
    try:
        world.cli("fault", "slow", second, third, "--rtt", 50)
        expect(link_cell(page, second, third)).to_contain_text("slowed")
        expect(region_map(page)).to_contain_text("slowed")
        world.cli("fault", "partition", second, third)
        expect(link_cell(page, third, second)).to_have_text(re.compile("^cut"))
        expect(map_label(page, "cut")).to_be_visible()
    finally:
        world.cli("fault", "heal")
    expect(link_cell(page, second, third)).to_have_text(TIME)


@pytest.mark.long
def test_killed_node_needs_attention_until_it_restarts(page, world):
    problem = problems(page, f"Node {THIRD} is down")
    try:
        world.cli("fault", "kill", THIRD)
        expect(problem).to_contain_text("Critical")
        expect(link_cell(page, REGIONS[0], REGIONS[2])).to_have_text("down")
        expect(node_row(page, THIRD)).to_contain_text(re.compile("Suspect|Dead"))
        screenshot(page, "overview-node-down")
    finally:
        world.cli("fault", "restart", THIRD)
    expect(problem).to_have_count(0)
    expect(node_row(page, THIRD)).to_contain_text("Alive")
    expect(link_cell(page, REGIONS[0], REGIONS[2])).to_have_text(TIME)


@pytest.mark.long
def test_page_loads_without_a_majority(page, world):
    try:
        world.cli("fault", "kill", SECOND)
        world.cli("fault", "kill", THIRD)
        expect(banner(page, NO_MAJORITY)).to_be_visible()
        page.reload()
        expect(banner(page, NO_MAJORITY)).to_be_visible()
        expect(problems(page, "Critical").first).to_be_visible()
        expect(node_row(page, SERVING)).to_contain_text("Alive")
        expect(page.get_by_text("Loading…")).to_have_count(0)
        screenshot(page, "overview-no-majority")
    finally:
        world.cli("up", "--detach")
    expect(page.locator("#banner")).to_be_hidden()


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(("fault", "repair"), [("pause", "resume"), ("kill", "restart")])
def test_page_recovers_from_the_loss_of_its_node(page, world, fault, repair):
    try:
        world.cli("fault", fault, SERVING)
        expect(banner(page, UNREACHABLE)).to_be_visible()
        expect(page.get_by_text("Offline", exact=True)).to_be_visible()
        expect(page.get_by_role("region", name="Needs attention")).to_contain_text("state is unknown")
        screenshot(page, f"overview-{fault}")
    finally:
        world.cli("fault", repair, SERVING)
    expect(page.get_by_text("Live", exact=True)).to_be_visible()
    expect(page.locator("#banner")).to_be_hidden()
    expect(page.get_by_text("Cannot load")).to_have_count(0)


@pytest.mark.long
def test_narrow_screen_has_no_overflow(visitors, world):
    page = visitors.open(world, viewport=NARROW)
    for region in REGIONS:
        expect(map_label(page, region)).to_be_visible()
    assert not overflows(page)
    assert colliding_labels(page) == []
    screenshot(page, "overview-narrow")


@pytest.mark.long
def test_theme_persists(page):
    root, toggle = page.locator("html"), page.get_by_role("button", name="Switch between light and dark")
    toggle.click()
    expect(root).to_have_css("color-scheme", "dark")
    page.reload()
    expect(root).to_have_css("color-scheme", "dark")
    toggle.click()
    expect(root).to_have_css("color-scheme", "light")


@pytest.mark.long
def test_keyboard_skips_the_header_and_navigates(page):
    page.keyboard.press("Tab")
    expect(page.get_by_role("link", name="Skip to content")).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.get_by_role("main")).to_be_focused()

    page.goto("/?before")
    for link in ("Skip to content", "Atoll", "Overview", "Storage", "Apps", "Side by side"):
        page.keyboard.press("Tab")
        expect(page.get_by_role("link", name=link, exact=True)).to_be_focused()
    for _ in range(3):
        page.keyboard.press("Shift+Tab")
    page.keyboard.press("Enter")
    expect(page).to_have_url("/")
