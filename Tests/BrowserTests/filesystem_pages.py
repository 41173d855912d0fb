"""Shared by the tests of a file system's page."""

import contextlib
from urllib.parse import quote

from playwright.sync_api import expect


def put(api, filesystem, path, content=b"", **query):
    """Stores a file. `path` is text or bytes, without the leading slash."""
    return api("PUT", f"{filesystem}/files/{quote(path)}", content=content, force="true", **query).json()


def read(api, filesystem, path):
    """The content of a file, or None if it does not exist."""
    response = api.http.get(f"{filesystem}/files/{quote(path)}")
    assert response.status_code in (200, 404), response.text
    return response.content if response.is_success else None


@contextlib.contextmanager
def session(api, filesystem):
    opened = api.open(filesystem)
    try:
        yield opened
    finally:
        api("DELETE", f"/sessions/{opened}")


def link(scope, name):
    return scope.get_by_role("link", name=name, exact=True)


def button(scope, name):
    return scope.get_by_role("button", name=name, exact=True)


def tab(page, name):
    return page.get_by_role("tab", name=name, exact=True)


def heading(page, name):
    return page.get_by_role("heading", name=name, exact=True)


def rows(page, table):
    return page.get_by_role("table", name=table, exact=True).locator("tbody tr")


def names(page):
    """The first cell of each row of the directory listing."""
    return rows(page, "Files").get_by_role("rowheader")


def preview(page):
    return page.get_by_role("region", name="Preview")


def confirm(page, label):
    """Presses the dialog's button, and waits until its action has succeeded."""
    button(page.get_by_role("dialog"), label).click()
    expect(page.get_by_role("dialog")).to_have_count(0)
