"""The layout of the recorded clusters in fixtures/, and the description that both the recorder and the tests take of them."""

import hashlib
import json

from regional import Regions

#: One node each. The last is drained.
REGIONS = "abcb"
ATTRIBUTES = ["type", "inode", "size", "links", "permissions", "owner", "group", "mtime_ns", "ctime_ns"]
#: The files below it only make a tree large. They are described by one hash.
BULK = "/bulk/"


def recorded_cluster(directory, **nfs):
    """The first node has an NFS server."""
    world = Regions(directory, REGIONS)
    world.nodes[0].config["nfs"] = {"port": 7449, "squash": "none", **nfs}
    return world


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def read_tree(api, url, known=None, **options):
    """Returns one line for each path, with its attributes and content. An object whose attributes are in `known` is not read again."""
    known = {} if known is None else known
    session = api.open(url, read_only=True, **options)
    tree, bulk = {}, []
    for page in api.pages(f"{url}/tree/", session=session, limit=10_000):
        for entry in page["entries"]:
            path, attributes = entry["path"], " ".join(f"{key}={entry[key]}" for key in ATTRIBUTES)
            if path.startswith(BULK):
                bulk.append(f"{path} {attributes}")
                continue
            if attributes not in known:
                known[attributes] = _read_content(api, url, session, entry)
            tree[path] = f"{attributes} {known[attributes]}".strip()
    api("DELETE", f"/sessions/{session}")
    return tree | ({BULK: f"entries={len(bulk)} sha256={sha256(json.dumps(sorted(bulk)).encode())}"} if bulk else {})


def _read_content(api, url, session, entry):
    path = entry["path"]
    if entry["type"] == "link":
        return "target=" + api.perform(session, "read_link", path=path).json()["target"]
    fields = []
    if entry["type"] == "file":
        fields.append("sha256=" + sha256(api("GET", f"{url}/files{path}", session=session).content))
    for xattr in api.perform(session, "list_xattrs", path=path).json()["names"]:
        value = api.perform(session, "get_xattr", path=path, **xattr).json()["value"]
        fields.append(f"{xattr['name']}={sha256(value.encode())[:16]}")
    return " ".join(fields)


def _differences(api, url, versions):
    """For each version, the paths that differ from the previous one. A removed path is None."""
    known, previous, result = {}, {}, {}
    for version in versions:
        tree = read_tree(api, url, known, version=version)
        result[str(version)] = {path: tree.get(path) for path in sorted(tree | previous) if tree.get(path) != previous.get(path)}
        previous = tree
    return result


def describe(api, filesystem, level):
    """Returns what a node reports of a file system that a release of this feature level has written."""
    url = f"/filesystems/{filesystem['id']}"
    record = api("GET", url).json()
    reports = {"record": {key: record[key] for key in ["id", "kind", "name", "environment", "created_at_ns"]}}
    versions = []
    if record["kind"] == "volume":
        session = api.open(url, read_only=True)
        for op in ["history", "conflicts"]:
            reports[op] = {key: value for key, value in api.perform(session, op, limit=1_000).json().items() if key != "cost"}
        api("DELETE", f"/sessions/{session}")
        reports["tags"] = api("GET", f"{url}/tags").json()["tags"]
        reports["tag_history"] = api("GET", f"{url}/tag-history").json()["moves"]
        versions = sorted(row["version"] for row in reports["history"]["versions"])
    elif level >= 18:
        reports["snapshots"] = api("GET", f"{url}/snapshots").json()["snapshots"]
        versions = [snapshot["name"] for snapshot in reports["snapshots"]]
    return {"reports": reports, "versions": _differences(api, url, versions), "tree": read_tree(api, url)}
