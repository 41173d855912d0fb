"""Tags, through the command line and the HTTP API."""

import functools
import random

import pytest

from clusters import wait_for
from mounts import LOCAL, LOCAL_NODE, MANUAL, assert_read_only, assert_refused, bearer, files_in, together
from tiers import count


@pytest.mark.long
def test_a_tag_is_created_moved_and_deleted(cluster, volume):
    first, second = (volume.put({"file": content}) for content in (b"1", b"2"))
    tag = functools.partial(cluster.cli, "volume", "tag", volume.name)
    assert cluster.json("volume", "tag", volume.name, "prod")["version"] == second
    tag("1.0", "--at", f"v{first}")
    tag("canary", "--at", "1.0")
    listed = cluster.json("volume", "tags", volume.name)["tags"]
    assert [(entry["name"], entry["version"]) for entry in listed] == [("1.0", first), ("canary", first), ("prod", second)]
    history = cluster.json("volume", "history", volume.name)["versions"]
    assert [row["tags"] for row in history] == [["prod"], ["1.0", "canary"], []]
    assert "canary" in cluster.cli("volume", "history", volume.name).stdout

    assert_refused(tag("prod", "--at", 0, "--if-at", first, check=False), "prod")
    tag("prod", "--at", first, "--if-at", second)
    assert volume.api("GET", f"{volume.url}/tags/prod").json()["revision"] > listed[-1]["revision"]
    tag("1.0", "--delete")
    assert_refused(tag("1.0", "--delete", check=False), "volume tag '1.0'")
    assert volume.tags() == {"canary": first, "prod": first}
    assert volume.versions()[-1] == second


def test_invalid_requests_change_nothing(create, volume):
    api, tags, valid = volume.api, f"{volume.url}/tags", ["v", "v1.2", "3a", "Prod", "prod", "a_b-c", "n" * 64]
    for name in valid:
        volume.tag(name)
    volume.put({"file": b""})
    for name in ["3", "v3", "007", "9" * 30, "-a", ".a", "_a", "a%20b", "a@b", "é", "a%0A", "n" * 65]:
        api("PUT", f"{tags}/{name}", json={}, expect=400)
    for body in [{"version": -1}, {"version": 0.5}, {"version": []}, {"version": "a b"}, {"if_version": "x"}, {"verison": 0}]:
        api("PUT", f"{tags}/prod", json=body, expect=400)
    for version in (99, "absent"):
        api("PUT", f"{tags}/prod", json={"version": version}, expect=404)
    api("PUT", f"{tags}/absent", json={"if_version": 0}, expect=409)
    for method in ("GET", "DELETE"):
        assert api(method, f"{tags}/absent", expect=404).json()["error"]["code"] == "not_found"
    assert volume.tags() == dict.fromkeys(valid, 0)
    assert api.http.put(f"{create('nfs').url}/tags/prod", json={}).json()["error"]["code"] in ("wrong_kind", "not_supported")


def test_changing_a_tag_needs_write_access(create, volume):
    api, tag = volume.api, f"{volume.url}/tags/prod"
    reader, writer, stranger = map(bearer, [volume.token(write=False), volume.token(write=True), create("volume").token(write=True)])
    api("PUT", tag, json={}, headers=writer)
    for url in (tag, f"{volume.url}/tags", f"{volume.url}/watch"):
        api("GET", url, headers=reader)
        api("GET", url, headers=stranger, expect=403)
        api("GET", url, headers=bearer("wrong"), expect=401)
    for headers in (reader, stranger):
        api("PUT", tag, json={}, headers=headers, expect=403)
        api("DELETE", tag, headers=headers, expect=403)
    api("DELETE", tag, headers=writer, expect=204)


def test_retention_and_prune_keep_a_version_until_its_last_tag_goes(create):
    volume, content = create("volume", "--keep-versions", 2), random.randbytes(100_000)
    tagged = volume.put({"model": content})
    for name in ("moved", "deleted"):
        volume.tag(name)
    later = [volume.put({"model": b"%d" % number}) for number in range(4)]
    assert volume.versions() == [tagged, *later[-2:]]
    volume.api("PUT", f"{volume.url}/tags/late", json={"version": later[0]}, expect=404)

    def prune(**options):
        return volume.api("POST", f"{volume.url}/prune", json={"keep": 1, **options}).json()["pruned_versions"]

    volume.tag("moved")
    assert prune(dry_run=True) == prune() == 1
    assert volume.versions() == [tagged, later[-1]]
    assert volume.published(tagged) == {"model": content}
    volume.api("DELETE", f"{volume.url}/tags/deleted")
    assert prune() == 0, "the tag 'moved' can still be rolled back"
    volume.api("DELETE", f"{volume.url}/tags/moved")
    prune()
    assert volume.versions() == later[-1:]


def test_one_of_several_conditional_moves_wins_and_every_node_sees_it(nodes, volume):
    targets, url = {volume.put({name: b""}): node for name, node in nodes.items()}, f"{volume.url}/tags/prod"

    def race(**condition):
        return together(*(functools.partial(node.http.put, url, json={"version": to, **condition}) for to, node in targets.items()))

    def positions():
        return {node("GET", url).json()["version"] for node in nodes.values()}

    for _ in range(count(quick=3, long=50)):
        volume.tag("prod", 0)
        replies = race(if_version=0)
        assert sorted(reply.status_code for reply in replies) == [200, 409, 409]
        assert positions() == {reply.json()["version"] for reply in replies if reply.is_success}
        assert [reply.json()["version"] for reply in race()] == list(targets)
        assert len(positions()) == 1


def test_the_api_takes_a_tag_for_a_version(nodes, volume):
    api, tagged = nodes[LOCAL_NODE], volume.put({"file": b"old"})
    volume.put({"file": b"new", "added": b""})
    volume.tag("prod", tagged)
    assert api("GET", f"{volume.url}/files/file", version="prod").content == b"old"
    assert api.paths(f"{volume.url}/tree/", version="prod") == ["/file"]
    api("GET", f"{volume.url}/files/file", version="absent", expect=404)
    clone = api("POST", f"{volume.url}/clones", json={"kind": "volume", "name": f"{volume.name}-copy", "version": "prod"}).json()["id"]
    assert api("GET", f"/filesystems/{clone}/files/file").content == b"old"
    assert api("GET", f"/filesystems/{clone}/tags").json()["tags"] == []
    session = api.open(volume.url, version="prod")
    volume.tag("prod")
    assert api("GET", f"{volume.url}/files/file", version="prod").content == b"new"
    assert api("GET", f"{volume.url}/files/file", session=session).content == b"old"


@pytest.mark.long
def test_commands_take_a_tag_for_a_version(cluster, volume, tmp_path):
    name, old = volume.name, {"sub/file": b"old"}
    volume.tag("prod", volume.put(old))
    volume.tag("next", volume.put({"sub/file": b"new", "added": b""}))
    assert [entry["filename"] for entry in cluster.json("volume", "ls", name, "--at", "prod")["entries"]] == ["/sub"]
    assert cluster.cli("volume", "get", name, "/sub/file", "-", "--at", "prod").stdout == "old"
    assert_refused(cluster.cli("volume", "ls", name, "--at", "absent", check=False), "absent")
    assert cluster.json("volume", "diff", name, "prod", "next")["changes"] == cluster.json("volume", "diff", name, 1, 2)["changes"]
    cluster.cli("volume", "clone", name, f"{name}-copy", "--at", "prod")
    assert cluster.cli("volume", "get", f"{name}-copy", "/sub/file", "-").stdout == "old"
    assert cluster.cli("run", "--mount", f"volume/{name}@prod/sub:{tmp_path}/run", "--", "cat", tmp_path / "run/file").stdout == "old"
    point = volume.mount("--at", "prod")
    cluster.cli("volume", "rollback", name, "prod", "--yes")
    volume.tag("prod", "next")
    assert volume.published() == files_in(point) == old
    assert_read_only(point)


@pytest.mark.long
def test_only_a_writable_mount_of_the_whole_volume_can_tag(cluster, volume):
    volume.put({"sub/file": b"old"})
    point = volume.mount(*MANUAL)
    (point / "sub/file").write_bytes(b"mine")
    mine = cluster.json("volume", "tag", point, "prod")["version"]
    assert volume.published(mine) == {"sub/file": b"mine"}
    # With nothing staged, the tag must not land on a version that the mount has never seen.
    volume.put({"sub/file": b"theirs"})
    cluster.cli("volume", "tag", point, "again")
    for options in (["--read-only"], ["--sub-path", "/sub"]):
        assert_refused(cluster.cli("volume", "tag", volume.mount(*options), "refused", check=False), "tag")
    assert volume.tags() == {"again": mine, "prod": mine}


@pytest.mark.long
def test_an_isolated_region_answers_only_stale_reads(nodes, volume, faults):
    local, url, first = nodes[LOCAL_NODE], f"{volume.url}/tags", volume.put({"file": b""})
    volume.tag("prod", 0)
    before = local("GET", url).json()
    faults.isolate(LOCAL)
    volume.tag("prod", first)
    assert local.http.get(url, headers={"atoll-timeout-ms": "500"}).status_code in (503, 504)
    assert local("GET", url, stale="true").json() == before
    faults.clear()
    wait_for(lambda: local("GET", url, stale="true").json()["tags"][0]["version"] == first)


@pytest.mark.long
def test_a_volume_has_at_most_1000_tags(volume):
    for number in range(1000):
        volume.tag(f"tag-{number}")
    assert volume.api.http.put(f"{volume.url}/tags/extra", json={}).is_error
    volume.tag("tag-0", volume.put({"file": b""}))
    volume.api("DELETE", f"{volume.url}/tags/tag-1")
    volume.tag("extra")
    assert len(volume.tags()) == 1000
