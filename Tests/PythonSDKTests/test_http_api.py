"""Paged listings and owners in the HTTP API."""

import base64
import itertools
import struct

import pytest

from clusters import running_cluster
from http_api import apis
from tiers import count

FILES = ["/a/b/c/deep", "/a/b/x", "/a/y", "/a b/é", "/top", "/z/1", "/z/2", "/z/3"]
OTHERS = ["/a", "/a/b", "/a/b/c", "/a b", "/z", "/empty", "/link"]


@pytest.fixture(scope="module")
def nodes(cluster):
    with apis(cluster) as nodes:
        yield list(nodes.values())


def populate(api, name, kind):
    url = api.create(name, kind)
    session = api.open(url)
    for path in FILES:
        api("PUT", f"{url}/files{path}", content=path.encode(), session=session)
    api.perform(session, "make_directory", path="/empty")
    api.perform(session, "symlink", path="/link", target="a")
    if kind == "volume":
        api.perform(session, "commit")
    api("DELETE", f"/sessions/{session}")
    return url


@pytest.fixture(scope="module", params=["volume", "nfs"])
def tree(request, nodes):
    return populate(nodes[0], f"http-tree-{request.param}", request.param) + "/tree"


def test_every_page_size_gives_the_same_entries_from_any_node(nodes, tree):
    whole = nodes[0].paths(f"{tree}/")
    assert sorted(whole) == sorted(FILES + OTHERS)
    assert all(whole.index(path.rpartition("/")[0]) < whole.index(path) for path in whole if path.count("/") > 1)
    turns = itertools.cycle(nodes)
    for limit in count(quick=[1, 2, len(whole) - 1, len(whole), len(whole) + 1], long=range(1, len(whole) + 2)):
        found, query = [], {}
        while query.get("cursor", "") is not None:
            page = next(turns)("GET", f"{tree}/", limit=limit, **query).json()
            assert len(page["entries"]) <= limit
            found += [entry["path"] for entry in page["entries"]]
            query = {"cursor": page["next_cursor"]}
        assert found == whole


@pytest.mark.parametrize("limit", [1, 1000])
def test_depth(nodes, tree, limit):
    assert nodes[1].paths(f"{tree}/a", depth=0, limit=limit) == ["/a"]
    assert sorted(nodes[1].paths(f"{tree}/a", depth=1, limit=limit)) == ["/a/b", "/a/y"]
    assert sorted(nodes[1].paths(f"{tree}/a", depth=2, limit=limit)) == ["/a/b", "/a/b/c", "/a/b/x", "/a/y"]


def test_tree_of_a_file_an_empty_directory_and_a_missing_path(nodes, tree):
    [entry] = nodes[0]("GET", f"{tree}/top").json()["entries"]
    assert (entry["path"], entry["type"], entry["size"]) == ("/top", "file", 4)
    assert nodes[0].paths(f"{tree}/empty") == []
    nodes[0]("GET", f"{tree}/missing", expect=404)


def cursor(*names, count=None):
    trail = b"".join(struct.pack(">QI", 5, len(name)) + name + bytes(-len(name) % 4) for name in names)
    return base64.urlsafe_b64encode(struct.pack(">QII", 0, 1, len(names) if count is None else count) + trail).decode()


def test_bad_cursors_and_limits_are_refused(nodes, tree):
    for text in ["", "!", "AAAA", cursor(), cursor(b".."), cursor(b"."), cursor(b"a/b"), cursor(b""), cursor(b"a", count=2**32 - 1)]:
        assert "cursor" in nodes[0]("GET", f"{tree}/", cursor=text, expect=400).text
    for query in [{"limit": 0}, {"limit": 10_001}, {"depth": -1}]:
        nodes[0]("GET", f"{tree}/", expect=400, **query)
    for text in ["x", "1.2.3", "1.-2"]:
        nodes[0]("GET", "/filesystems", cursor=text, expect=400)


def test_all_pages_of_a_volume_show_one_version(nodes, name):
    url = populate(nodes[0], name, "volume")
    found, versions = [], set()
    for number, page in enumerate(nodes[1].pages(f"{url}/tree/", limit=3)):
        found += [entry["path"] for entry in page["entries"]]
        versions.add(page["version"])
        nodes[0]("PUT", f"{url}/files/z/new-{number}", content=b"")
        nodes[0]("DELETE", f"{url}/files{FILES[number]}")
    assert sorted(found) == sorted(FILES + OTHERS)
    assert len(versions) == 1
    assert nodes[2].paths(f"{url}/tree/", version=versions.pop()) == found


@pytest.mark.parametrize("last", ["/a", "/a/b/c"])
def test_a_directory_removed_between_pages_is_skipped(nodes, name, last):
    url = populate(nodes[0], name, "nfs")
    whole = nodes[0].paths(f"{url}/tree/")
    count = whole.index(last) + 1
    page = nodes[0]("GET", f"{url}/tree/", limit=count).json()
    nodes[0]("DELETE", f"{url}/files/a", recursive=True)
    assert nodes[0].paths(f"{url}/tree/", cursor=page["next_cursor"]) == [
        path for path in whole[len(page["entries"]) :] if not f"{path}/".startswith("/a/")
    ]


def test_file_systems_are_listed_in_pages(nodes, name):
    api = nodes[0]
    api("POST", "/environments", json={"name": name})
    urls = [api.create(f"n{number}", environment=name) for number in range(4)]

    def names(**query):
        return [[value["name"] for value in page["filesystems"]] for page in api.pages("/filesystems", environment=name, **query)]

    assert names() == [["n3", "n2", "n1", "n0"]]
    assert names(limit=2) == [["n3", "n2"], ["n1", "n0"]]
    assert names(limit=3) == [["n3", "n2", "n1"], ["n0"]]
    assert names(created_before_ns=api("GET", urls[2]).json()["created_at_ns"]) == [["n1", "n0"]]
    after_n2 = api("GET", "/filesystems", environment=name, limit=2).json()["next_cursor"]
    api("DELETE", urls[2])
    assert names(cursor=after_n2) == [["n1", "n0"]]


@pytest.mark.parametrize("kind", ["volume", "nfs"])
def test_put_sets_the_owner_of_the_file_and_its_new_directories(nodes, name, kind):
    url = nodes[0].create(name, kind)
    nodes[0]("PUT", f"{url}/files/new/file", content=b"x", user_id=1234, group_id=5678)
    assert [(entry["owner"], entry["group"]) for entry in nodes[0]("GET", f"{url}/tree/").json()["entries"]] == [(1234, 5678)] * 2
    nodes[0]("PUT", f"{url}/files/other", content=b"x", user_id=2**32 - 1, expect=400)


@pytest.mark.long
def test_a_distant_node_serves_what_another_has_just_acknowledged(tmp_path):
    with running_cluster(tmp_path / "cluster") as cluster, apis(cluster) as nodes:
        leader, other, distant = sorted(cluster.nodes, key=lambda node: node["groups"][0]["role"] != "leader")
        near, far = nodes[leader["id"]], nodes[distant["id"]]
        for node in (leader, other):
            cluster.cli("fault", "slow", node["region"], distant["region"], "--rtt", "120")

        assert far.paths(near.create("by-id") + "/tree/") == []
        assert far.paths(near.create("share", "nfs") + "/tree/") == []
        url = near.create("by-name")
        far("GET", "/filesystems", name="by-name")
        near("PUT", f"{url}/files/latest", content=b"1")
        assert far("GET", f"{url}/files/latest").content == b"1"
        version = near("PUT", f"{url}/files/pinned", content=b"2").json()["receipt"]["version"]
        assert far("GET", f"{url}/files/pinned", version=version).content == b"2"
        app = near("POST", "/apps", json={"name": "new"}).json()["id"]
        far("POST", f"/apps/{app}/heartbeat", json={})

        near.create("listed")
        assert far("GET", "/filesystems", fresh=True).json()["filesystems"][0]["name"] == "listed"
        near("DELETE", url)
        far("GET", "/filesystems", name="by-name", fresh=True, expect=404)
        near("POST", "/environments", json={"name": "new"})
        assert far("GET", "/filesystems", environment="new").json()["filesystems"] == []
