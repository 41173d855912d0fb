"""The Overview page and the layout around it, on a cluster with the latencies of the aws map."""

import itertools
import json
import re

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
    """Opens the page on a real status with some fields replaced, for states that would need many nodes or a quiet machine."""

    def open_page(viewport=NARROW, **fields):
        status = json.dumps(world_api("GET", "/cluster").json() | fields)
        script = f"""window.EventSource = class extends EventTarget {{
            send = () => this.dispatchEvent(new MessageEvent("cluster", {{ data: {json.dumps(status)} }}));
            timer = setInterval(this.send, 500);
            close() {{ clearInterval(this.timer); }}
        }};"""
        page = visitors.open(world, viewport=viewport)
        page.add_init_script(script)
        page.reload()
        return page

    return open_page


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
        expect(link_cell(page, third, second)).to_have_text("cut")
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
