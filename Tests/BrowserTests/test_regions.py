"""A volume's regions: the dialog that creates it, and its Regions tab."""

import os
import re

import pytest
from playwright.sync_api import expect

from clusters import REGIONS
from dashboards import NARROW, overflows, screenshot
from filesystem_pages import button, confirm, names, put, rows, tab
from http_api import apis

# Tokyo serves the dashboard.
VIRGINIA, IRELAND, TOKYO = REGIONS


@pytest.mark.long
def test_create_warm_and_exclude_a_region(visitors, cluster, api, name):
    page = visitors.open(cluster, "/storage")
    dialog, panel = page.get_by_role("dialog"), page.get_by_role("tabpanel")
    button(page, "Create").click()
    dialog.get_by_label("Name", exact=True).fill(name)
    dialog.get_by_text("Regions: all").click()
    for region in REGIONS:
        dialog.get_by_label(f"Role of {region}").select_option("Excluded")
    button(dialog, "Create").click()
    expect(dialog.get_by_role("alert")).to_have_text("At least one region must be replicated.")
    dialog.get_by_label(f"Role of {IRELAND}").select_option("Replicated")
    dialog.get_by_label(f"Role of {TOKYO}").select_option("On demand")
    expect(dialog.get_by_label("Home region")).to_have_value(IRELAND)
    screenshot(page, "regions-create")
    button(dialog, "Create").click()

    tab(page, "Regions").click()
    [created] = api("GET", "/filesystems", name=name).json()["filesystems"]
    assert (created["replicate_to"], created["on_demand"]) == ([IRELAND], [TOKYO])
    with apis(cluster) as nodes:
        ireland = next(nodes[node["id"]] for node in cluster.nodes if node["region"] == IRELAND)
        put(ireland, f"/filesystems/{created['id']}", "weights", os.urandom(1 << 20))
    row = {region: rows(page, "Regions").filter(has_text=region) for region in REGIONS}
    expect(row[IRELAND]).to_contain_text(re.compile(r"home.*Replicated.*1\.0 MiB"))
    expect(row[VIRGINIA]).to_contain_text("Excluded")
    expect(row[TOKYO]).to_contain_text(re.compile("On demand.*0 B"))
    button(page, "Warm").click()
    expect(panel.get_by_role("status")).to_have_text("Warmed v1: 1 file, 1.0 MiB.")
    expect(row[TOKYO]).to_contain_text("1.0 MiB")
    expect(panel).to_contain_text(f"atoll volume import {name} s3://BUCKET/PREFIX --region {IRELAND}")
    screenshot(page, "regions")

    button(page, "Change regions").click()
    dialog.get_by_label(f"Role of {TOKYO}").select_option("Excluded")
    screenshot(page, "regions-change")
    confirm(page, "Change")
    expect(tab(page, "Files")).to_be_disabled()
    page.goto(f"/apps/default/{name}")
    expect(page.get_by_text(f"This volume is restricted to {IRELAND}.")).to_be_visible()
    expect(row[TOKYO]).to_contain_text("Excluded")
    expect(row[IRELAND]).to_contain_text("1.0 MiB")
    expect(button(page, "Warm")).to_be_hidden()
    page.set_viewport_size(NARROW)
    screenshot(page, "regions-outside")
    assert not overflows(page)
    button(page, f"Open in {IRELAND}").click()
    expect(names(page)).to_have_text(["weights"])
