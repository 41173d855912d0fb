"""The OpenAPI document is valid, and describes the replies of a real cluster."""

import base64
import hashlib
import itertools
import json
import random
import re
import struct
from concurrent.futures import ThreadPoolExecutor

import httpx
import openapi_spec_validator
import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clusters import REGIONS, running_cluster, wait_for
from http_api import apis
from openapi_contract import JSON, Contract

HOME, SECOND, THIRD = REGIONS
BINARY = {"content-type": "application/octet-stream"}
#: Too large to be stored inline.
CONTENT = random.Random(1).randbytes(200_000)
NOT_UTF8 = base64.b64encode(b"/\xff").decode()

#: The documented responses and fields that the tour does not produce, and why.
UNSEEN_RESPONSES = {
    "getHealth 503 text/plain": "needs a node that is starting, stopping or halted",
    "rebuildReplica 204": "needs a diverged replica; OperatorTests/test_divergence.py has one",
    "getDocument default application/json": "fails only under overload",
    "getHealth default application/json": "needs no token and takes no input",
    "getMetrics default application/json": "needs no token in a local cluster",
    "getReadiness default application/json": "needs no token and takes no input",
}
UNSEEN_FIELDS = {
    "Certificate.https": "needs HTTPS",
    "Group.subject": "needs a halted replica",
    "PartialFault.skew_s": "needs a wrong clock",
    "Members.ca": "needs HTTPS",
    "Status.certificate_expiry_s.https": "needs HTTPS",
    "Status.pending_upgrade": "needs a cluster below the floor",
    "NFSState.clients": "needs an NFS client",
    "NFSState.delegations": "needs an NFS client",
    "Outcome.may_be_stale": "needs a region that cannot reach a volume's leader",
    "Outcome.wants_checkpoint": "needs a long-running resumable session",
}


def tour_cluster(api, cluster):
    for url in ["/status", "/members", "/gossip/keys", "/nodes", "/map", "/groups/0/snapshot"]:
        api("GET", url)
    for url in ["/healthz", "/readyz", "/metrics"]:
        api("GET", f"http://{api.address}{url}")
    wait_for(lambda: api("GET", "/regions").json()["pairs"])
    api("POST", "/gossip/keys/reload")
    wait_for(lambda: api("GET", "/status").json()["feature_level"] >= 21)
    api("POST", "/replicas/check")
    api("POST", "/groups/0/rebuild", expect=409)
    api("POST", "/recovery", content=struct.pack(">I", 1), headers=BINARY)
    api("PUT", "/faults/links", content=(cluster.directory / "links.xdr").read_bytes(), headers=BINARY)
    api("PUT", "/faults/disk")
    api("DELETE", "/faults/disk")
    api("POST", "/map", json={"links": [{"regions": pair, "rtt_ms": 2} for pair in itertools.combinations(REGIONS, 2)]})
    # Only the first request of a connection can upgrade it.
    api("GET", "/operations", headers={"connection": "close"}, expect=426)
    api("GET", "/operations", headers={"connection": "upgrade", "upgrade": "atoll-operations/1"}, expect=101)

    files = {name: api("GET", "/certificate").json()[name] for name in ["certificate", "ca"]}
    message = b"atoll certificate update\0" + b"".join(hashlib.sha256(text.encode()).digest() for text in files.values()) * 2
    key = serialization.load_pem_private_key((cluster.directory / "ca/ca-key.pem").read_bytes(), None)
    api("POST", "/certificate", json={**files, "signature": key.sign(message, ec.ECDSA(hashes.SHA256())).hex()})


def tour_access(api):
    api("POST", "/environments", json={"name": "test"})
    api("POST", "/environments", json={"name": "test"}, expect=409)
    api("GET", "/environments")
    api("DELETE", "/environments/test")
    scopes = [{"environment": "main", "write": False}, {"filesystem": api.create("scoped").rpartition("/")[2], "write": True}]
    token = api("POST", "/tokens", json={"scopes": scopes, "description": "reader", "expires_in_s": 3600}).json()
    api("POST", "/tokens", json={"scopes": [{"cluster": "admin"}], "s3": True})
    limited = {"authorization": f"Bearer {token['token']}"}
    api("GET", "/login")
    api("GET", "/login", headers=limited)
    api("GET", "/tokens", headers=limited, expect=403)
    api("DELETE", f"/tokens/{token['id']}")
    api("GET", "/tokens")
    api("POST", "/login-links", json={"next": "/"})
    api("POST", "/login", json={"token": api.token}, headers={"atoll-csrf": "1"})
    api("DELETE", "/login", headers={"atoll-csrf": "1"})


def tour_apps(api):
    app = api("POST", "/apps", json={"name": "job", "description": "a job", "lease_s": 600, "tasks": 1}).json()["id"]
    scratch = api("POST", "/filesystems", json={"kind": "volume", "mode": "ephemeral", "owner": app}).json()["id"]
    api("PUT", f"/filesystems/{scratch}/files/sample", content=b"sample")
    api("POST", "/probe", json={"filesystem": scratch})
    api("POST", f"/apps/{app}/heartbeat", json={"tasks": 2})
    api("POST", f"/apps/{app}/stop", json={"finished": True})
    api("GET", "/apps", environment="main")
    api("GET", f"/apps/{app}/history")


def tour_files(api, url):
    api("PUT", f"{url}/files/dir/large", content=CONTENT, permissions=0o600)
    api("PUT", f"{url}/files/", content=b"x", path_b64=NOT_UTF8)
    api("PUT", f"{url}/files/gone", content=b"x")
    api("PUT", f"{url}/files/gone", content=b"x", expect=409)
    api("DELETE", f"{url}/files/gone")
    for method in ["GET", "HEAD"]:
        tag = api(method, f"{url}/files/dir/large").headers["etag"]
        for name, value, status in [("range", "bytes=1-2", 206), ("if-none-match", tag, 304), ("if-match", '"x"', 412)]:
            api(method, f"{url}/files/dir/large", headers={name: value}, expect=status)
    api("GET", f"{url}/files/dir/large", headers={"range": "bytes=900000-"}, expect=416)
    for limit in [1, 1000]:
        api("GET", f"{url}/files/", limit=limit)
        api("GET", f"{url}/tree/", limit=limit)
    api("PATCH", f"{url}/quota", json={"quota_bytes": 1 << 30, "quota_files": None})
    api("GET", f"{url}/space")
    api("GET", f"{url}/content", max_age_ms=0)
    api("GET", f"{url}?content=true")


def tour_operations(api, url):
    session = api.open(url, tell_waits=True)

    def perform(op, **fields):
        return api.perform(session, op, **fields)

    def batch(number, changes, content):
        document = json.dumps({"op": "batch", "id": number, "changes": changes}).encode()
        api("POST", f"/sessions/{session}/operations", content=document + content, headers=BINARY, op="batch", document_bytes=len(document))

    handle = perform("open", path="/file", mode="create", permissions=0o644).json()["handle"]
    api("POST", f"/sessions/{session}/operations", content=b"data", headers=BINARY, op="write", handle=handle, offset=0)
    perform("read", handle=handle, offset=0, length=4)
    for op in ["flush", "sync", "close"]:
        perform(op, handle=handle)
    perform("make_directory", path="/a/b", parents=True)
    perform("make", path="/made", type="dir", permissions=0o755, asked_permissions=0o777, owner=0, group=0, verifier="7")
    perform("make_node", path="/device", type="char", permissions=0o600, device=1 << 32 | 3)
    perform("copy", **{"from": "/file", "to": "/copy"})
    perform("copy_range", **{"from": "/dir/large", "to": "/copy"}, from_offset=8192, to_offset=0, whole=True)
    perform("exchange", **{"from": "/file", "to": "/copy"})
    perform("rename", **{"from": "/copy", "to": "/moved"}, no_replace=True)
    perform("link", existing="/moved", new="/hard")
    perform("remove", path="/hard")
    for number, (suffix, text) in enumerate([("", "user.a"), ("_b64", base64.b64encode(b"user.\xff").decode())]):
        perform("symlink", path=f"/link{number}", **{f"target{suffix}": text})
        perform("read_link", path=f"/link{number}")
        perform("set_xattr", path="/moved", **{f"name{suffix}": text, f"value{suffix}": text})
        perform("get_xattr", path="/moved", **{f"name{suffix}": text})
    perform("list_xattrs", path="/moved")
    perform("remove_xattr", path="/moved", name="user.a")
    entries = [(0x01, 7, -1), (0x02, 5, 1000), (0x04, 5, -1), (0x10, 5, -1), (0x20, 5, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    for name in ["access", "default"]:
        perform("set_xattr", path="/made", name=f"system.posix_acl_{name}", value_b64=base64.b64encode(acl).decode())
    perform("set_attributes", path="/moved", permissions=0o600, mtime_ns=1)
    for op in ["allocate", "zero_range"]:
        perform(op, path="/moved", offset=0, length=8, extend=True)
    perform("seek", path="/file", offset=0, hole=True)
    perform("extents", path="/file", offset=0)
    perform("stat", path_b64=NOT_UTF8)
    perform("stat", path="/missing", expect=404)
    perform("list", path="/")
    perform("statistics")
    batch("1", [{"op": "put", "path": "/small", "length": 1}], b"x")
    batch("2", [{"op": "remove", "path": "/missing"}], b"")
    for digests in [False, True]:
        perform("read_files", files=[{"path": "/small"}, {"path": "/missing"}], digests=digests)
    perform("session_status")
    return session


def tour_restore(api, url, keep):
    """`keep` makes the current state a version or a snapshot."""
    history, restore, session = f"{url}/path-history", f"{url}/restore", api.open(url)
    odd, odder = (base64.b64encode(path).decode() for path in [b"/undo/\xff", b"/undo/\xfe"])
    for name in ["gone", "moving"]:
        api("PUT", f"{url}/files/undo/{name}", content=b"old")
    api("PUT", f"{url}/files/", content=b"old", path_b64=odd)
    keep(session)
    api.perform(session, "remove", path="/undo/gone")
    api.perform(session, "rename", **{"from": "/undo/moving", "to": "/undo/moved"})
    api.perform(session, "rename", from_b64=odd, to_b64=odder)
    keep(session)
    api("DELETE", f"/sessions/{session}")
    for query in [{"path": "/undo", "limit": 1}, {"path": "/undo/moving", "deleted": True}, {"path_b64": odd}]:
        assert api("GET", history, **query).json()["events"]
    [event] = [each for each in api("GET", history, name="gone").json()["events"] if each["path"] == "/undo/gone"]
    at = event["before"]["snapshot"] or event["before"]["version"]
    api("POST", restore, json={"path_b64": odd, "dry_run": True})
    api("POST", restore, json={"path": "/undo/gone", "at": at, "to": "/undo/copy", "missing": True})
    assert api("POST", restore, json={"path": "/undo", "at": at}).json()["undo_at"]
    api("POST", restore, json={"path": "/never"}, expect=404)


def tour_volume(api):
    request = {"kind": "volume", "name": "data", "mode": "create_if_missing", "replicate_to": [HOME, SECOND], "on_demand": [THIRD]}
    url = "/filesystems/" + api("POST", "/filesystems", json=request, expect=201).json()["id"]
    api("POST", "/filesystems", json=request, expect=200)
    api("POST", "/filesystems", json={"kind": "tape"}, expect=400)
    tour_files(api, url)
    before = api.version(url)
    session = tour_operations(api, url)
    api.perform(session, "rename", from_b64=NOT_UTF8, to="/renamed")
    api.perform(session, "rename", **{"from": "/dir/large"}, to_b64=base64.b64encode(b"/\xfe").decode())
    after = api.perform(session, "commit", message="operations", wait="all").json()["version"]
    api.perform(session, "diff", **{"from": before, "to": after})

    loser = api.open(url)
    for writer in [session, loser]:
        api("PUT", f"{url}/files/small", content=writer.encode(), session=writer, force=True)
        api("PUT", f"{url}/files/", content=writer.encode(), session=writer, path_b64=NOT_UTF8)
    for writer in [session, loser]:
        api.perform(writer, "commit")
    conflict = api.perform(session, "conflicts").json()["conflicts"][0]
    api.perform(session, "resolve_conflict", index=conflict["index"])
    api.perform(session, "reload", mode="latest")

    api("PUT", f"{url}/files/aside", content=b"x", session=loser)
    mount = api.open(url, keep_snapshot=True, keep_numbers=True)
    api.perform(mount, "resume", step="begin")
    view = api.perform(mount, "session_status").json()["reloads"]
    claim = api.perform(mount, "resume", step="claim", nonce="1", name="host:/mnt", take_over=False).json()["writer"]["claim"]
    api.perform(mount, "sequenced", sequence="1", floor="1", time_ns="1", operation={"op": "resume", "step": "checkpoint", "part": 0})
    api.perform(mount, "mount", step="in_view", view=view, operation={"op": "stat", "path": "/"})
    [conflict] = api.perform(loser, "commit", set_aside=True).json()["conflicts"]
    claim = api.perform(mount, "resume", step="claim", nonce="2", name="other:/mnt", take_over=True).json()["writer"]["claim"]
    api.perform(mount, "resume", step="release_claim", claim=claim)
    api.perform(session, "apply_conflict", index=conflict["index"])
    api.perform(session, "rollback", to=after)

    for version in [before, after]:
        api("PUT", f"{url}/tags/live", json={"version": version}, client="test")
    api("POST", f"{url}/tags/live/rollback", json={"if_version": after})
    api.perform(session, "history")
    api("POST", f"{url}/followers", json={"id": "1", "name": "host", "region": HOME, "tag": "live", "version": before, "sequence": 1})
    for route in ["tags", "tags/live", "tag-history", "watch", "followers", "usage", "regions", "cache"]:
        api("GET", f"{url}/{route}")
    api("POST", f"{url}/warm/")
    api("PATCH", f"{url}/regions", json={"home": HOME})
    clone = api("POST", f"{url}/clones", json={"name": "clone", "version": "live", "replicate_to": [HOME], "background_commit_s": 9})
    api("DELETE", f"{url}/tags/live")
    for each in [session, loser, mount]:
        api("DELETE", f"/sessions/{each}")
    tour_restore(api, url, lambda each: (api.perform(each, "commit"), api.perform(each, "reload", mode="latest")))
    assert api("PATCH", f"{url}/retention", json={"kept_versions": 50, "kept_age_s": 3600}).json()["hard_limit"]
    assert not api("PATCH", f"{url}/retention", json={"kept_versions": 0}).json()["hard_limit"]
    assert {"undo_versions", "undo_dropped_at"} <= api("GET", f"{url}/usage").json().keys()
    api("POST", f"{url}/prune", json={"keep": 2})
    api("GET", f"{url}/snapshots", expect=409)
    return clone.json()["id"]


def tour_restore_of_bytes(api):
    url = api.create("bytes", "nfs")
    api("PUT", f"{url}/files/", content=b"x", path_b64=NOT_UTF8)
    api("POST", f"{url}/snapshots", json={"name": "before"})
    api.perform(api.open(url), "rename", from_b64=NOT_UTF8, to_b64=base64.b64encode(b"/\xfe").decode())
    assert [event["kind"] for event in api("GET", f"{url}/path-history", path_b64=NOT_UTF8).json()["events"]] == ["moved", "created"]
    assert api("POST", f"{url}/restore", json={"path_b64": NOT_UTF8}).json()["added"] == 1


def tour_nfs(api):
    url = api.create("share", "nfs", region=THIRD)
    tour_files(api, url)
    holder, waiter = tour_operations(api, url), api.open(url)
    for path in [{"path_b64": NOT_UTF8}, {"path": "/file"}]:
        held, wanted = (api.perform(session, "open", **path, mode="write").json()["handle"] for session in [holder, waiter])
        api.perform(holder, "lock", handle=held, start=0, length=5, exclusive=True)
    api.perform(waiter, "test_lock", handle=wanted, start=0, exclusive=True)
    api.perform(waiter, "lock", handle=wanted, start=0, exclusive=True, expect=423)
    api.perform(api.open(url, ask_once=True), "make_directory", path="/changed")
    api("GET", f"{url}/nfs-state")
    api("GET", f"{url}/writers")
    with ThreadPoolExecutor() as pool:
        blocked = pool.submit(api.perform, waiter, "lock", handle=wanted, start=0, exclusive=True, wait=True)
        wait_for(lambda: api("GET", "/waits").json()["waits"])
        api.perform(holder, "unlock", handle=held, start=0)
        blocked.result()

    api("POST", f"{url}/snapshots", json={"name": "first"})
    api("POST", f"{url}/snapshots", json={"temporary": True})
    api("PUT", f"{url}/snapshot-schedule", json={"every_s": 3600, "keep": 2})
    api("GET", f"{url}/snapshots")
    api("DELETE", f"{url}/snapshot-schedule")
    api("DELETE", f"{url}/snapshots/first")
    tour_restore(api, url, lambda _: api("POST", f"{url}/snapshots", json={"temporary": True}))
    assert all(row["expires_at"] for row in api("GET", f"{url}/snapshots").json()["snapshots"])

    api("PUT", f"{url}/write-mode", json={"mode": "draining", "revision": api("GET", f"{url}/write-mode").json()["revision"] + 1})
    api("PUT", f"{url}/write-mode", json={"mode": "writable", "revision": 2})
    moved = api("POST", f"{url}/clones", json={"name": "moved", "kind": "volume", "resume": True}).json()
    api("POST", f"/filesystems/{moved['id']}/take-name", json={"name": "share", "holder": moved["cloned_from"], "holder_name": "former"})


def tour_trash(api, id):
    api("PATCH", f"/filesystems/{id}", json={"name": "renamed", "quota_files": 1000})
    api("GET", "/filesystems", limit=2)
    api("DELETE", f"/filesystems/{id}")
    api("GET", "/trash")
    api("POST", f"/trash/{id}/undelete", json={"name": "restored"})
    api("DELETE", f"/filesystems/{id}")
    api("DELETE", f"/trash/{id}")
    api("DELETE", api.create("discarded"))
    api("DELETE", "/trash")
    api("POST", "/gc", keep_trash=True)
    api("GET", "/gc")


def tour_errors(api, contract):
    """Calls every operation without a token, and every one that names an object with a name that does not exist."""
    missing = api.create("destroyed")
    api("DELETE", missing, permanent=True)
    for method, path, operation in contract.operations:
        url = f"http://{api.address}" + re.sub(r"{\w+}", "999", path.replace("{id}", missing.rpartition("/")[2]))
        refused = api.http.request(method, url, headers={"authorization": ""})
        assert refused.status_code == 401 or not operation["security"] or path == "/metrics", path
        if "{" in path:
            api.http.request(method, url)


def tour_outage(api, third, contract):
    """Cuts off and removes the third region, which has the only copy of a file's content."""
    url = api.create("stranded", region=THIRD, durability="region", replicate_to=[THIRD], on_demand=[HOME, SECOND])
    for path in [base64.b64encode(b"/file").decode(), NOT_UTF8]:
        third("PUT", f"{url}/files/", content=CONTENT[::-1], path_b64=path)
    assert third("GET", f"{url}/content", max_age_ms=0).json()["state"] == "single_copy"
    wait_for(lambda: third("GET", "/status").json()["content"])
    wait_for(lambda: any("content" in row for row in api("GET", "/usage").json()["filesystems"]))
    api("POST", f"/nodes/{THIRD}-1/drain")
    api("POST", f"/nodes/{THIRD}-1/resume")
    api("POST", "/faults", json={"kind": "partition", "regions": [REGIONS[0], THIRD]})
    for path in ["/status", "/cluster"]:
        wait_for(lambda path=path: all(map(api("GET", path).json().get, ["partial_faults", "timeline"])))
    api("POST", "/faults", json={"kind": "isolate", "regions": [THIRD]})
    wait_for(lambda: third.http.get(f"http://{third.address}/readyz").status_code == 503)
    wait_for(lambda: api("GET", "/status", sizes=True).json()["outages"])
    wait_for(lambda: any("outage" in row for row in api("GET", "/usage").json()["filesystems"]))
    wait_for(lambda: api("GET", f"{url}/content", max_age_ms=0).json()["state"] == "unreachable")
    assert api("GET", f"{url}/unreachable").json()["files"]
    assert api("GET", "/cluster").json()["problems"]
    with api.http.stream("GET", "/events") as response:
        event = next(line for line in response.iter_lines() if line.startswith("data:"))
    contract.check_value("getEvents", json.loads(event.removeprefix("data:")), {"$ref": "#/components/schemas/Cluster"}, set())
    api("DELETE", "/faults")
    api("DELETE", f"/nodes/{THIRD}-1", force=True)


def test_every_operation_replies_as_documented(tmp_path):
    """A new route or reply field fails this test until the document describes it and the tour produces it."""
    with running_cluster(tmp_path / "cluster") as cluster, apis(cluster) as nodes:
        api, _, third = (nodes[id] for id in sorted(nodes))
        document = api("GET", "/openapi.json")
        contract = Contract(document.json())
        contract.check(document)
        requests = []
        for node in nodes.values():
            node.http.event_hooks = {"request": [requests.append], "response": [contract.check]}
        tour_cluster(api, cluster)
        tour_access(api)
        tour_apps(api)
        tour_trash(api, tour_volume(api))
        tour_nfs(api)
        tour_restore_of_bytes(api)
        tour_errors(api, contract)
        tour_outage(api, third, contract)
    assert sorted(contract.mismatches) == []
    operations = [each for each in requests if each.url.path.endswith("/operations") and each.content]
    performed = {each.url.params.get("op") or json.loads(each.content)["op"] for each in operations}
    assert performed == set(contract.components["schemas"]["Operation"]["properties"]["op"]["enum"])
    assert contract.unseen_responses() == UNSEEN_RESPONSES.keys()
    unseen = {next((key for key in UNSEEN_FIELDS if field.startswith(f"{key}.")), field) for field in contract.unseen_fields()}
    assert unseen == UNSEEN_FIELDS.keys()


@pytest.fixture(scope="module")
def api(single_node):
    with apis(single_node) as nodes:
        yield next(iter(nodes.values()))


@pytest.fixture(scope="module")
def document(api):
    return api("GET", "/openapi.json").json()


def test_the_document_is_valid_openapi(document):
    assert [error.message for error in openapi_spec_validator.OpenAPIV31SpecValidator(document).iter_errors()] == []


@pytest.mark.parametrize(
    ("url", "old", "new", "mismatch"),
    [
        ("/status", '"pid":', '"process":', "getStatus: $.process: undocumented field"),
        ("/status", '"term":', '"epoch":', "getStatus: $.groups[].epoch: undocumented field"),
        ("/status", '{"node":1,', '{"node":"1",', "getStatus: $.node: '1' is not of type 'integer'"),
        ("/status", "200", "202", "getStatus: undocumented status 202"),
        ("/status", JSON, "text/html", "getStatus: undocumented content type 'text/html' for status 200"),
        ("/apps/missing/history", '"code":"not_found",', "", "getAppHistory: $.error: 'code' is a required property"),
    ],
    ids=["renamed", "renamed in a list", "wrong type", "status", "content type", "missing"],
)
def test_a_planted_fault_is_caught(api, document, url, old, new, mismatch):
    real = api.http.get(url)
    contract = Contract(document)
    contract.check(real)
    assert contract.mismatches == set()
    status, kind, body = f"{real.status_code}\n{real.headers['content-type']}\n{real.text}".replace(old, new, 1).split("\n", 2)
    contract.check(httpx.Response(int(status), headers={"content-type": kind}, content=body, request=real.request))
    assert contract.mismatches == {mismatch}
