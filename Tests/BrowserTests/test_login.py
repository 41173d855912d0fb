"""Logging in and out, the cookie, and what a page of another origin can do with it."""

import http.server
import json
import re
import threading
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from clusters import REGIONS, Cluster
from dashboards import Visitors, login_link, screenshot

pytestmark = pytest.mark.one_node

SUBMIT_FORM = """([action, name, value]) => {
  const form = Object.assign(document.createElement("form"), { action, method: "post", enctype: "text/plain" });
  form.append(Object.assign(document.createElement("input"), { name, value }));
  document.body.append(form);
  form.submit();
}"""
# Resolves to what the page can read of the response, or to null.
FETCH = """([url, options]) => fetch(url, { credentials: "include", ...options }).then((response) => response.text(), () => null)"""
ADD_FRAME = """(src) => new Promise((onload) => document.body.append(Object.assign(document.createElement("iframe"), { src, onload })))"""


@pytest.fixture
def origin(api):
    return f"http://{api.address}"


@pytest.fixture
def stranger(visitors, origin):
    """A page that has not logged in."""
    return visitors.anonymous(base_url=origin)


def expect_login_form(page):
    expect(page.get_by_role("heading", name="Log in to Atoll")).to_be_visible()
    expect(page.get_by_role("navigation")).to_have_count(0)


def expect_logged_in(page):
    expect(page.get_by_role("button", name="Log out")).to_be_visible()


def log_in(page, token):
    page.get_by_label("Token").fill(token)
    page.get_by_role("button", name="Log in").click()


def test_every_page_is_the_login_form_and_reveals_nothing(stranger, api, name):
    api.create(name, "nfs")
    status = api("GET", "/status").json()
    pages = set()
    for path in ["/", "/storage", "/apps", f"/apps/default/{name}", "/apps/default/unknown", "/compare"]:
        pages.add(stranger.goto(path).text())
        expect_login_form(stranger)
    # One text for all, so it does not reveal which file systems exist either.
    (text,) = pages
    assert [fact for fact in [status["cluster"], status["version"], name, *REGIONS] if fact in text] == []
    screenshot(stranger, "login")
    for route in ["login", "cluster", "events", "usage", "filesystems", "apps"]:
        assert stranger.request.get(f"/v1/{route}").status == 401


def test_the_link_logs_in_once(visitors, cluster):
    link = login_link(cluster)
    page = visitors.anonymous()
    page.goto(link)
    expect_logged_in(page)
    assert page.url == f"http://{urlsplit(link).netloc}/"
    assert cluster.token not in link

    second = visitors.anonymous()
    second.goto(link)
    expect_login_form(second)
    expect(second.get_by_text(re.compile("link .*(expired|used)"))).to_be_visible()
    assert second.context.cookies() == []
    screenshot(second, "login-used-link")
    log_in(second, cluster.token)
    expect_logged_in(second)
    assert second.url == page.url


def test_the_form_refuses_a_wrong_token_and_stays_on_the_requested_page(stranger, cluster):
    stranger.goto("/storage?kind=nfs")
    log_in(stranger, "at-" + "0" * 64)
    expect(stranger.get_by_role("alert")).to_contain_text("token")
    assert stranger.context.cookies() == []
    log_in(stranger, cluster.token)
    expect(stranger.get_by_role("heading", name="Storage", exact=True)).to_be_visible()
    expect(stranger).to_have_url("/storage?kind=nfs")


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("method", ["link", "form"])
def test_the_cookie_is_hidden_from_scripts_and_is_not_the_token(stranger, cluster, api, method):
    stranger.goto(login_link(cluster, address=api.address) if method == "link" else "/")
    if method == "form":
        log_in(stranger, cluster.token)
    expect_logged_in(stranger)
    (cookie,) = stranger.context.cookies()
    assert cookie["httpOnly"]
    assert cookie["sameSite"] in ("Strict", "Lax")
    assert stranger.evaluate("() => document.cookie") == ""
    stored = stranger.evaluate("() => JSON.stringify([localStorage, sessionStorage])")
    assert cluster.token.removeprefix("at-") not in cookie["value"] + stored + stranger.content()


def test_logging_out_removes_the_cookie(visitors, cluster):
    page = visitors.open(cluster, "/storage")
    page.get_by_role("button", name="Log out").click()
    expect_login_form(page)
    assert page.context.cookies() == []
    page.goto("/storage")
    expect_login_form(page)


def test_revoking_the_token_returns_an_open_page_to_the_login_form(visitors, cluster, api):
    token = api("POST", "/tokens", json={"scopes": [{"environment": "main", "write": False}]}).json()
    page = visitors.open(cluster, "/storage", token=token["token"], address=api.address)
    expect(page.get_by_role("status").filter(has_text="Live")).to_be_visible()
    api("DELETE", f"/tokens/{token['id']}")
    expect_login_form(page)
    expect(page).to_have_url("/storage")


class BlankPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200)
        self.send_header("content-type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>Another origin</title><body>")


@pytest.fixture
def foreign(browser, visitors, cluster, api):
    """A page on another loopback port, in a logged-in browser. It is the same site, so SameSite does not withhold the cookie."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), BlankPage)
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    # Not `visitors`, which fails the test when Chromium reports what it has blocked.
    unchecked = Visitors(browser, visitors.timeout_ms)
    try:
        page = unchecked.open(cluster, "/apps", address=api.address)
        expect_logged_in(page)
        page.goto(f"http://127.0.0.1:{server.server_port}/")
        yield page
    finally:
        unchecked.close()
        server.shutdown()
        server.server_close()


def test_another_origin_cannot_create_or_delete(foreign, origin, api, name):
    api("POST", "/environments", json={"name": name})
    volume = api.create("precious", environment=name)
    # A form cannot send DELETE, but stopping an app deletes its file systems.
    app = api("POST", "/apps", json={"name": name, "environment": name, "lease_s": 3600}).json()["id"]
    api("POST", "/filesystems", json={"kind": "nfs", "mode": "ephemeral", "owner": app, "environment": name})

    def ids():
        return [each["id"] for each in api("GET", "/filesystems", environment=name, fresh="true").json()["filesystems"]]

    before, home = ids(), foreign.url
    body = json.dumps({"kind": "volume", "name": "forged", "environment": name})
    create, stop, delete = f"{origin}/v1/filesystems", f"{origin}/v1/apps/{app}/stop", f"{origin}/v1{volume}"

    # A text/plain form sends NAME=VALUE, which is JSON if the sign falls within a string.
    for action, field, value in [(create, '{"name": "', f'", {body[1:]}'), (stop, '{"padding": "', '"}')]:
        with foreign.expect_navigation(url=action) as navigation:
            foreign.evaluate(SUBMIT_FORM, [action, field, value])
        assert "cookie" in navigation.value.request.all_headers()
        assert navigation.value.status == 403
        foreign.goto(home)

    for url, options in [
        (create, {"method": "POST", "body": body}),
        (stop, {"method": "POST", "body": "{}"}),
        (delete, {"method": "DELETE"}),
    ]:
        for variant in [{}, {"mode": "no-cors"}, {"headers": {"atoll-csrf": "1", "content-type": "application/json"}}]:
            assert not foreign.evaluate(FETCH, [url, options | variant])
    assert ids() == before

    # The same request succeeds from the dashboard's own origin.
    foreign.goto("/apps")
    foreign.evaluate(FETCH, [delete, {"method": "DELETE", "headers": {"atoll-csrf": "1"}}])
    assert ids() == before[:1]
    api("POST", f"/apps/{app}/stop", json={})


def test_another_origin_cannot_read(foreign, origin):
    for path in ["/v1/filesystems", "/v1/cluster", "/v1/login", "/storage"]:
        for options in [{}, {"mode": "no-cors"}, {"headers": {"atoll-csrf": "1"}}]:
            assert not foreign.evaluate(FETCH, [origin + path, options])


def test_another_origin_cannot_frame_the_dashboard(foreign, origin):
    with foreign.expect_event("requestfailed", lambda request: request.url == f"{origin}/storage") as blocked:
        foreign.evaluate(ADD_FRAME, f"{origin}/storage")
    assert blocked.value.failure == "net::ERR_BLOCKED_BY_RESPONSE"


@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.long(kind="nfs")
def test_the_link_for_a_name_lands_on_its_page(visitors, cluster, api, name, kind):
    api.create(name, kind)
    page = visitors.anonymous()
    page.goto(login_link(cluster, name))
    expect_logged_in(page)
    expect(page.get_by_role("heading", level=1)).to_contain_text(name)
    url = urlsplit(page.url)
    assert url.path == f"/apps/default/{name}"
    assert set(parse_qs(url.query)) <= {"kind", "environment"}


def test_an_unknown_name_fails_with_one_line(cluster, name):
    result = cluster.cli("dashboard", name, "--print-url", check=False)
    assert (result.returncode, result.stdout) == (1, "")
    (line,) = result.stderr.splitlines()
    assert name in line


def test_up_prints_the_address_of_the_login_form(visitors, tmp_path):
    cluster = Cluster(tmp_path / "cluster")
    try:
        output = cluster.cli("up", "--detach", "--regions", REGIONS[0], "--nodes-per-region", 1, "--map", "none").stdout
        page = visitors.anonymous()
        page.goto(re.search(r"^Dashboard: (http://\S+)", output, re.MULTILINE)[1])
        expect_login_form(page)
    finally:
        cluster.cli("down", check=False)
