"""The page of a file system: its address, its head, the file browser and the mount snippets."""

import base64
import re
import struct
import zlib

import pytest
from playwright.sync_api import expect

from clusters import wait_for
from dashboards import NARROW, overflows, scoped_token, screenshot
from filesystem_pages import button, confirm, heading, link, names, preview, put, read, session, tab

pytestmark = pytest.mark.one_node

KINDS = ["volume", "nfs"]
SCRIPT = "<script>localStorage.setItem('ran', 'yes')</script>"
ACTIVE_CONTENT = {
    "page.html": f"<!doctype html><h1>Stored</h1>{SCRIPT}",
    "drawing.svg": f'<svg xmlns="http://www.w3.org/2000/svg">{SCRIPT}</svg>',
    "disguised.png": f'<svg xmlns="http://www.w3.org/2000/svg">{SCRIPT}</svg>',
}
# Each name, and how the page shows it.
ODD_NAMES = {
    b"<img src=x onerror=alert(1)>": "<img src=x onerror=alert(1)>",
    b"a b#c?d=%41+e&f\\g": "a b#c?d=%41+e&f\\g",
    "two\nlines é\u202e".encode(): r"two\nlines é\xE2\x80\xAE",
    b"latin-\xe9\xff": r"latin-\xE9\xFF",
}


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    header = struct.pack(">IIBBBBB", width, height, 8, 0, 0, 0, 0)
    pixels = (b"\0" + bytes(x % 256 for x in range(width))) * height
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(pixels)) + chunk(b"IEND", b"")


def downloaded(page, control):
    with page.expect_download() as download:
        control.click()
    return download.value.path().read_bytes()


def upload(page, files):
    with page.expect_file_chooser() as chooser:
        button(page, "Upload").click()
    chooser.value.set_files([{"name": name, "mimeType": "text/plain", "buffer": content} for name, content in files.items()])


def upload_row(page, name):
    return page.get_by_role("region", name="Uploads").get_by_role("listitem").filter(has_text=name)


def go_to(page, path):
    page.get_by_label("Go to path").fill(path)
    page.get_by_label("Go to path").press("Enter")


@pytest.mark.long
def test_addresses_and_snippets_follow_the_environment(visitors, cluster, api, name):
    ids = {}
    for environment in (name, f"{name}-w/main", f"{name}-w/staging"):
        api("POST", "/environments", json={"name": environment})
        ids[environment] = api.create("data", environment=environment).split("/")[-1]
    page = visitors.open(cluster, f"/apps/default/{name}")
    expect(heading(page, "File system not found")).to_be_visible()
    screenshot(page, "filesystem-not-found")

    for address, environment in {
        f"/apps/default/data?environment={name}": name,
        f"/apps/{name}/data": name,
        f"/apps/default/{ids[name]}": name,
        f"/apps/{name}-w/data": f"{name}-w/main",
        f"/apps/{name}-w/data?environment=staging": f"{name}-w/staging",
    }.items():
        page.goto(address)
        expect(page).to_have_title("data · Atoll")
        expect(page.get_by_role("navigation", name="Breadcrumb").locator("span")).to_have_text(environment)
    tab(page, "Mount").click()
    page.reload()
    expect(page.get_by_role("tabpanel")).to_contain_text(f"atoll mount volume/data ~/mnt/data --env {name}-w/staging")
    expect(page.get_by_role("tabpanel")).to_contain_text(f'atoll.Volume.from_name("data", environment_name="{name}-w/staging")')
    screenshot(page, "filesystem-mount")

    page.goto(f"/apps/{name}/data?environment=main")
    expect(heading(page, "File system not found")).to_be_visible()


@pytest.mark.long
def test_tabs_and_copy_work_by_keyboard(visitors, cluster, api, name):
    api.create(name, "nfs")
    page = visitors.open(cluster, f"/apps/default/{name}", permissions=["clipboard-read", "clipboard-write"])
    expect(page.get_by_role("tab")).to_have_text(["Files", "Mount", "Snapshots", "Clients and locks"])
    tab(page, "Files").press("ArrowRight")
    expect(tab(page, "Mount")).to_be_focused()
    expect(tab(page, "Mount")).to_have_attribute("aria-selected", "true")
    commands = f"mkdir -p ~/mnt/{name}\natoll mount nfs/{name} ~/mnt/{name}"
    button(page, "Copy the commands").press("Enter")
    wait_for(lambda: page.evaluate("() => navigator.clipboard.readText()") == commands)

    # As on plain HTTP outside localhost.
    page.evaluate("() => { delete Navigator.prototype.clipboard; }")
    button(page, "Copy the Python program").press("Enter")
    wait_for(lambda: f'atoll.NetworkFileSystem.from_name("{name}")' in page.evaluate("() => String(getSelection())"))
    page.go_back()
    expect(heading(page, "No files")).to_be_visible()


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize(("kind", "label"), [("volume", "Delete volume"), ("nfs", "Delete network file system")])
def test_trash_icon_deletes_after_the_name_is_typed(visitors, cluster, api, name, kind, label):
    filesystem = api.create(name, kind)
    page = visitors.open(cluster, f"/apps/default/{name}")
    button(page, label).click()
    page.get_by_role("dialog").get_by_role("textbox").fill(name[:-1])
    expect(button(page.get_by_role("dialog"), "Delete")).to_be_disabled()
    page.get_by_role("dialog").get_by_role("textbox").fill(name)
    with page.expect_request(re.compile(rf"/storage\?deleted={name}$")):
        button(page.get_by_role("dialog"), "Delete").click()
    expect(page).to_have_title("Storage · Atoll")
    page.wait_for_load_state()
    wait_for(lambda: api.http.get(filesystem).status_code == 404)


@pytest.mark.long
def test_open_page_follows_a_rename_and_a_deletion(visitors, cluster, api, name):
    filesystem = api.create(name)
    put(api, filesystem, "a", b"x" * 2048)
    page = visitors.open(cluster, f"/apps/default/{name}")
    expect(page.locator("#size")).to_have_text("2.0 KiB")
    expect(page.locator("#file-count")).to_have_text("1")
    api("PATCH", filesystem, json={"name": f"{name}-new"})
    expect(heading(page, f"{name}-new")).to_be_visible()
    expect(page).to_have_url(re.compile(f"/apps/default/{name}-new$"))
    api("DELETE", filesystem)
    expect(heading(page, "File system deleted")).to_be_visible()


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.long(kind="nfs")
def test_create_upload_replace_and_delete(visitors, cluster, api, name, kind):
    filesystem = api.create(name, kind)
    page = visitors.open(cluster, f"/apps/default/{name}")
    button(page, "New folder").click()
    page.get_by_role("dialog").get_by_label("Name").fill("docs é")
    confirm(page, "Create")
    button(page, "New folder").click()
    for refused, message in {"a/b": "cannot contain a slash", "docs é": "already exists"}.items():
        page.get_by_role("dialog").get_by_label("Name").fill(refused)
        button(page, "Create").click()
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text(message)
    confirm(page, "Cancel")

    link(page, "docs é").click()
    expect(heading(page, "This folder is empty")).to_be_visible()
    files = {"a #1+%.txt": b"a", "b.bin": bytes(range(256)) * 1024, "c.txt": b"", "d.txt": b"d"}
    upload(page, files)
    expect(names(page)).to_have_text(list(files))
    assert {file: read(api, filesystem, f"docs é/{file}") for file in files} == files
    button(page, "Clear finished").click()

    upload(page, dict.fromkeys(files, b"new"))
    expect(page.get_by_text("Already exists", exact=True)).to_have_count(4)
    screenshot(page, "filesystem-uploads")
    button(page, "Skip a #1+%.txt").click()
    button(page, "Replace b.bin").click()
    button(page, "Replace all").click()
    expect(page.get_by_text("Uploaded", exact=True)).to_have_count(3)
    assert [read(api, filesystem, f"docs é/{file}") for file in files] == [b"a", b"new", b"new", b"new"]

    link(page, "d.txt").click()
    expect(preview(page)).to_have_text("new")
    button(page, "Delete d.txt").click()
    confirm(page, "Delete")
    expect(names(page)).to_have_text(list(files)[:3])
    link(page.get_by_role("navigation", name="Path"), name).click()
    button(page, "Delete docs é").click()
    confirm(page, "Delete")
    expect(heading(page, "No files")).to_be_visible()
    assert api("GET", f"{filesystem}/files/").json()["entries"] == []


def test_dropped_files_are_uploaded(visitors, cluster, api, name):
    filesystem = api.create(name)
    page = visitors.open(cluster, f"/apps/default/{name}")
    transfer = page.evaluate_handle(
        "() => { const t = new DataTransfer(); for (const n of ['one', 'two']) t.items.add(new File([n], n)); return t; }"
    )
    heading(page, "No files").dispatch_event("drop", {"dataTransfer": transfer})
    expect(names(page)).to_have_text(["one", "two"])
    assert read(api, filesystem, "two") == b"two"


@pytest.mark.long
def test_upload_can_be_cancelled_and_times_out_when_it_stalls(visitors, cluster, api, name):
    filesystem = api.create(name)
    page = visitors.open(cluster, f"/apps/default/{name}")
    page.clock.install()
    held = []
    page.route(re.compile(r"/files/(cancelled|stalled)\?"), lambda route: held.append(route))
    upload(page, {"cancelled": b"1", "stalled": b"2"})
    expect(upload_row(page, "/cancelled").get_by_role("progressbar")).to_be_visible()
    button(page, "Cancel cancelled").click()
    expect(upload_row(page, "/cancelled")).to_contain_text("Cancelled")
    expect(upload_row(page, "/stalled").get_by_role("progressbar")).to_be_visible()
    page.clock.fast_forward(46_000)
    expect(upload_row(page, "/stalled")).to_contain_text("no progress")
    page.unroute_all(behavior="ignoreErrors")
    button(page, "Retry stalled").click()
    expect(names(page)).to_have_text(["stalled"])
    assert read(api, filesystem, "cancelled") is None


@pytest.mark.long
def test_pages_show_every_entry_once(visitors, cluster, api, name):
    filesystem = api.create(name)
    everything = [f"file-{number}" for number in range(205)]
    with session(api, filesystem) as staged:
        for file in everything:
            put(api, filesystem, f"many/{file}", session=staged)
        api.perform(staged, "commit")
    page = visitors.open(cluster, f"/apps/default/{name}")
    expect(names(page)).to_have_text(["many"])
    expect(page.get_by_role("navigation", name="Pages")).to_be_hidden()
    link(page, "many").click()
    pages = []
    for number, count in enumerate([100, 100, 5], start=1):
        if pages:
            button(page, "Next").click()
        expect(page.get_by_role("navigation", name="Pages")).to_contain_text(f"Page {number}.")
        expect(names(page)).to_have_count(count)
        pages.append(names(page).all_text_contents())
        assert pages[-1] == sorted(pages[-1], key=everything.index)
    assert sorted(file for shown in pages for file in shown) == sorted(everything)
    expect(button(page, "Next")).to_be_disabled()
    screenshot(page, "filesystem-last-page")

    button(page, "Previous").click()
    page.reload()
    expect(names(page)).to_have_text(pages[1])
    go_to(page, "file-7")
    expect(heading(page, "This file is empty")).to_be_visible()
    page.go_back()
    expect(names(page)).to_have_text(pages[1])
    go_to(page, "../missing")
    expect(page.get_by_text("/missing does not exist")).to_be_visible()
    link(page, "Go to the root folder").click()
    put(api, filesystem, "new")
    button(page, "Refresh").click()
    expect(names(page)).to_have_text(["many", "new"])


@pytest.mark.long
def test_previews(visitors, cluster, api, name):
    filesystem = api.create(name)
    # The limit cuts the two bytes of "é" apart.
    long = ("x" * 65535 + "é and more").encode()
    for file, content in {"long.txt": long, "data.bin": bytes(range(256)), "image": png(2000, 300), "broken.png": png(9, 9)[:20]}.items():
        put(api, filesystem, file, content)
    page = visitors.open(cluster, f"/apps/default/{name}?path=/long.txt", viewport=NARROW)
    expect(page.get_by_text("This is the first 64 KiB.")).to_be_visible()
    assert preview(page).text_content() == "x" * 65535
    assert not overflows(page)
    assert downloaded(page, link(page, "Download")) == long
    go_to(page, "/data.bin")
    expect(heading(page, "Binary file")).to_be_visible()
    go_to(page, "/broken.png")
    expect(heading(page, "Cannot show this image")).to_be_visible()
    go_to(page, "/image")
    expect(page.get_by_role("img", name="Preview of image")).to_have_js_property("naturalWidth", 2000)
    assert not overflows(page)
    put(api, filesystem, "image", png(30, 30))
    button(page, "Refresh").click()
    expect(page.get_by_role("img", name="Preview of image")).to_have_js_property("naturalWidth", 30)


def test_stored_html_and_svg_never_run(visitors, cluster, api, name):
    filesystem = api.create(name)
    for file, source in ACTIVE_CONTENT.items():
        put(api, filesystem, file, source.encode())
    page = visitors.open(cluster, f"/apps/default/{name}")
    for file, source in ACTIVE_CONTENT.items():
        link(page, file).click()
        expect(preview(page)).to_have_text(source)
        assert preview(page).locator("*").count() == 0
        # A navigation to the file's URL ends in a download, and the page stays.
        with page.expect_download() as download:
            page.evaluate("url => location.assign(url)", f"/v1{filesystem}/files/{file}")
        assert download.value.path().read_text() == source
        page.goto(f"/apps/default/{name}")
    assert page.evaluate("() => localStorage.getItem('ran')") is None


@pytest.mark.long
def test_odd_names_list_open_download_and_delete(visitors, cluster, api, name):
    filesystem = api.create(name, "nfs")
    for raw in ODD_NAMES:
        put(api, filesystem, raw + b"/" + raw, raw.hex().encode())
    page = visitors.open(cluster, f"/apps/default/{name}", viewport=NARROW)
    expect(names(page)).to_have_count(len(ODD_NAMES))
    assert sorted(names(page).all_text_contents()) == sorted(ODD_NAMES.values())
    assert not overflows(page)
    for raw, shown in ODD_NAMES.items():
        link(page, shown).click()
        assert downloaded(page, link(page, f"Download {shown}")) == raw.hex().encode()
        link(page, shown).click()
        page.reload()
        expect(preview(page)).to_have_text(raw.hex())
        page.go_back()
        expect(names(page)).to_have_text([shown])
        button(page, f"Delete {shown}").click()
        confirm(page, "Delete")
        expect(heading(page, "This folder is empty")).to_be_visible()
        assert read(api, filesystem, raw + b"/" + raw) is None
        page.go_back()

    link(page, r"latin-\xE9\xFF").click()
    button(page, "New folder").click()
    page.get_by_role("dialog").get_by_label("Name").fill("inner")
    confirm(page, "Create")
    assert read(api, filesystem, b"latin-\xe9\xff/inner") is not None


@pytest.mark.long
def test_links_and_special_files(visitors, cluster, api, name):
    filesystem = api.create(name)
    put(api, filesystem, "real/file", b"content")
    with session(api, filesystem) as staged:
        api.perform(staged, "symlink", path="/shortcut", target="real")
        api.perform(staged, "symlink", path="/broken", target_b64=base64.b64encode(b"\xff").decode())
        api.perform(staged, "make_node", path="/pipe", type="fifo", permissions=0o644)
        api.perform(staged, "commit")
    page = visitors.open(cluster, f"/apps/default/{name}")
    expect(names(page)).to_have_text(["real", r"broken → \xFF", "pipe named pipe", "shortcut → real"])
    link(page, "broken").click()
    expect(heading(page, "No such file or folder")).to_be_visible()
    page.go_back()
    link(page, "shortcut").click()
    expect(names(page)).to_have_text(["file"])
    page.go_back()
    button(page, "Delete shortcut").click()
    confirm(page, "Delete")
    expect(names(page)).to_have_count(3)
    assert read(api, filesystem, "real/file") == b"content"


def test_failed_listing_offers_a_retry(visitors, cluster, api, name):
    put(api, api.create(name), "folder/file")
    page = visitors.open(cluster, f"/apps/default/{name}")
    failure = {"error": {"code": "io_error", "cause": "the disk failed", "hint": ""}}
    page.route(re.compile(r"/files/folder\?"), lambda route: route.fulfill(status=500, json=failure))
    link(page, "folder").click()
    expect(page.get_by_role("tabpanel").get_by_role("alert")).to_contain_text("Cannot read /folder. The disk failed.")
    # By keyboard, because a click would wait forever if an election made the page reload the listing first.
    button(page, "Retry").focus()
    page.unroute_all()
    page.keyboard.press("Enter")
    expect(names(page)).to_have_text(["file"])


def test_read_only_token_sees_no_controls_that_write(visitors, cluster, api, name):
    put(api, api.create(name), "file", b"content")
    token = scoped_token(api, {"environment": "main", "write": False})
    page = visitors.open(cluster, f"/apps/default/{name}", token=token, address=api.address)
    assert downloaded(page, link(page, "Download file")) == b"content"
    expect(page.get_by_role("button", name=re.compile("Delete|Upload|New folder"))).to_have_count(0)
    tab(page, "Mount").click()
    expect(page.get_by_role("tabpanel")).to_contain_text("--read-only")


def test_token_for_one_filesystem_writes_files_and_nothing_else(visitors, cluster, api, name):
    filesystem = api.create(name)
    api.create(f"{name}-other")
    token = scoped_token(api, {"filesystem": filesystem.split("/")[-1], "write": True})
    page = visitors.open(cluster, f"/apps/default/{name}", token=token, address=api.address)
    upload(page, {"file": b"content"})
    expect(button(page, "Delete file")).to_be_visible()
    assert read(api, filesystem, "file") == b"content"
    expect(button(page, "Delete volume")).to_have_count(0)
    page.goto(f"/apps/default/{name}-other")
    expect(heading(page, "No access")).to_be_visible()
