"""The dialog that changes a local cluster's map."""

from playwright.sync_api import expect

from clusters import running_cluster
from dashboards import NARROW, overflows, screenshot


def mapped_ms(cluster):
    return {
        pair["from"] + pair["to"]: pair["map_ms"] for pair in cluster.json("regions", "--wait", 0)["pairs"] if pair["from"] < pair["to"]
    }


def test_links_are_edited_and_a_table_is_pasted(visitors, tmp_path):
    (tmp_path / "pings.csv").write_text("a,b,10\na,c,20\nb,c,30\n")
    with running_cluster(tmp_path / "cluster", regions=["a", "b", "c"], map=tmp_path / "pings.csv") as cluster:
        page = visitors.open(cluster, "/compare")
        edit, apply = (page.get_by_role("button", name=name) for name in ["Edit latency", "Apply"])
        dialog = page.get_by_role("dialog", name="Round-trip times")
        edit.click()
        expect(dialog.get_by_label("a ↔ c")).to_have_value("20")
        dialog.get_by_label("a ↔ c").fill("120.5")
        screenshot(page, "map-edit")
        apply.click()
        expect(page.get_by_text("a - c: round trip 20 ms -> 120.5 ms")).to_be_visible()
        assert mapped_ms(cluster) == {"ab": 10, "ac": 120.5, "bc": 30}
        assert cluster.json("status")["map"] == "pings-edited"
        screenshot(page, "map-changed")

        page.set_viewport_size(NARROW)
        edit.click()
        table = "| | a | b | c |\n|---|---|---|---|\n| a | | 5 | 6 |\n"
        dialog.get_by_label("Or paste a table").fill(table)
        apply.click()
        expect(dialog.get_by_role("alert")).to_contain_text("no round-trip time between b and c")
        assert not overflows(page)
        screenshot(page, "map-refused")
        dialog.get_by_label("Or paste a table").fill(table + "| b | | | 7 |")
        apply.click()
        expect(dialog).to_be_hidden()
        assert mapped_ms(cluster) == {"ab": 5, "ac": 6, "bc": 7}
        page.goto("about:blank")
