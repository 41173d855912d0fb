"""Requests that are repeated with an Idempotency-Key."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from http_api import apis


@pytest.fixture(scope="module")
def nodes(cluster):
    with apis(cluster) as nodes:
        yield list(nodes.values())


def at_once(attempt, arguments):
    with ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(attempt, arguments))


def replays(responses):
    return sum("atoll-replayed" in response.headers for response in responses)


@pytest.mark.parametrize("kind", ["volume", "nfs"])
@pytest.mark.parametrize("mode", ["create_fail_if_exists", "create_if_missing"])
@pytest.mark.long(kind="nfs", mode="create_if_missing")
def test_creation(nodes, name, kind, mode):
    body = {"kind": kind, "name": name, "mode": mode}
    results = at_once(lambda api: api("POST", "/filesystems", json=body, key=name).json(), nodes)
    assert {(result["id"], result["created"]) for result in results} == {(results[0]["id"], True)}
    nodes[1]("POST", "/filesystems", json={**body, "mode": "create_fail_if_exists"}, key="another", expect=409)
    nodes[1]("POST", "/filesystems", json={**body, "name": f"{name}-2"}, key=name, expect=409)


def test_app_and_its_ephemeral_file_system(nodes, name):
    [app] = {api("POST", "/apps", json={"name": name}, key=name).json()["id"] for api in nodes}
    body = {"kind": "nfs", "mode": "ephemeral", "owner": app}
    [ephemeral] = {api("POST", "/filesystems", json=body, key=f"{name}-fs").json()["id"] for api in nodes}
    assert nodes[0]("POST", f"/apps/{app}/stop", json={}).json()["filesystems"] == [ephemeral]


def test_a_repeated_put_or_delete_leaves_later_changes_alone(nodes, name):
    url = nodes[0].create(name)
    file = f"{url}/files/f"
    put = nodes[0]("PUT", file, content=b"old", key="put")
    delete = nodes[0]("DELETE", file, key="delete")
    nodes[0]("PUT", file, content=b"new")
    latest = nodes[0].version(url)
    again = [nodes[1]("PUT", file, content=b"old", key="put"), nodes[2]("DELETE", file, key="delete")]
    assert (replays([put, delete]), replays(again)) == (0, 2)
    for first, second in zip([put.json(), delete.json()], [response.json() for response in again], strict=True):
        assert (first["bytes"], first["receipt"]["version"]) == (second["bytes"], second["receipt"]["version"])
    assert (nodes[0]("GET", file).content, nodes[0].version(url)) == (b"new", latest)


def test_simultaneous_uploads_make_one_version(nodes, name):
    url = nodes[0].create(name)
    before = nodes[0].version(url)
    responses = at_once(lambda api: api("PUT", f"{url}/files/f", content=b"x", key="put", force=True), nodes)
    assert (replays(responses), nodes[0].version(url)) == (2, before + 1)
    assert {response.json()["receipt"]["version"] for response in responses} == {before + 1}


CHANGES = {
    "copy": ({"from": "/f", "to": "/g"}, ["/f", "/g"]),
    "rename": ({"from": "/f", "to": "/g"}, ["/g"]),
    "remove": ({"path": "/f"}, []),
    "make_directory": ({"path": "/d"}, ["/d", "/f"]),
}


@pytest.mark.parametrize("op", CHANGES)
@pytest.mark.parametrize("is_simultaneous", [False, True])
def test_sessions_that_staged_the_same_change(nodes, name, op, is_simultaneous):
    fields, paths = CHANGES[op]
    url = nodes[0].create(name)
    before = nodes[0]("PUT", f"{url}/files/f", content=b"x").json()["receipt"]["version"]
    sessions = {api: api.open(url) for api in nodes}
    for api, session in sessions.items():
        api.perform(session, op, **fields)
    responses = list((at_once if is_simultaneous else map)(lambda api: api.perform(sessions[api], "commit", key="commit"), nodes))
    assert sorted(nodes[0].paths(f"{url}/tree/")) == paths
    assert nodes[0].perform(nodes[0].open(url), "conflicts", limit=10).json()["conflicts"] == []
    # Simultaneous attempts that write no file merge, so each may add a version with the same content.
    if op == "copy" or not is_simultaneous:
        assert (replays(responses), nodes[0].version(url)) == (2, before + 1)


def test_a_key_does_not_change_how_conflicts_end(nodes, name):
    api = nodes[0]
    url = api.create(name)
    session = api.open(url)
    api("PUT", f"{url}/files/f", content=b"mine", session=session)
    api("PUT", f"{url}/files/f", content=b"theirs")
    api.perform(session, "commit", key="commit", if_unchanged=True, expect=409)
    assert len(api.perform(session, "commit", key="commit").json()["conflicts"]) == 1
    assert api("GET", f"{url}/files/f").content == b"mine"


def test_keys_are_separate_for_each_token(nodes, name):
    api = nodes[0]
    url = api.create(name)
    secret = api("POST", "/tokens", json={"scopes": [{"environment": "main", "write": True}]}).json()["token"]
    api("PUT", f"{url}/files/f", content=b"admin", key="same")
    api("PUT", f"{url}/files/f", content=b"other", key="same", force=True, headers={"authorization": f"Bearer {secret}"})
    assert api("GET", f"{url}/files/f").content == b"other"


def test_keys_are_separate_for_each_path_and_method(nodes, name):
    url = nodes[0].create(name)
    for method, path in [("PUT", "a"), ("PUT", "b"), ("DELETE", "a")]:
        nodes[0](method, f"{url}/files/{path}", key="same")
    assert nodes[0].paths(f"{url}/tree/") == ["/b"]


def test_limits(nodes, name):
    file = nodes[0].create(name) + "/files/f"
    for key in ("", "k" * 256):
        nodes[0]("PUT", file, key=key, expect=400)
    assert "4069 bytes with an idempotency key" in nodes[0]("PUT", file, key="k", message="m" * 4070, expect=400).text
    nodes[0]("PUT", file, key="k" * 255, message="m" * 4069)
