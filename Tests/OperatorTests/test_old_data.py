"""Opens data that earlier releases wrote: single nodes (fixtures/make-snapshots.sh) and whole clusters (fixtures/record_cluster.py).

Tests/ProcessTests/UpgradeTests.swift covers old versions, tokens and pruning.
"""

import json
import shutil
import subprocess
from pathlib import Path

import httpx
import pytest

from clusters import wait_for
from deployments import atoll
from old_data import describe, read_tree, recorded_cluster, sha256
from runbooks import findings

FIXTURES = Path(__file__).parent / "fixtures"
NUMBERS = "".join(f"{number}\n" for number in range(1, 3001))


def adopt(deployment, cluster):
    """Replaces the CA with a new one for the cluster id that the data belongs to."""
    authority = deployment.authority
    command = ["openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"]
    command += ["-days", "3650", "-subj", f"/O=Atoll cluster authority/CN={cluster}"]
    command += ["-keyout", authority / "ca-key.pem", "-out", authority / "ca.pem"]
    for extension in [
        "basicConstraints=critical,CA:TRUE",
        "keyUsage=critical,keyCertSign",
        f"subjectAltName=URI:atoll://{cluster}/authority",
    ]:
        command += ["-addext", extension]
    subprocess.run(command, check=True, capture_output=True)
    for node in deployment.nodes:
        identity = deployment.directory / f"identity-{node.id}"
        atoll("ca", "issue", authority, identity, "--node", node.id, "--host", node.host)
        shutil.copytree(identity, node.directory, dirs_exist_ok=True)
        node.config["cluster"]["id"] = cluster


def unpack(name, directory):
    subprocess.run(["tar", "-xf", FIXTURES / f"{name}.tar.xz", "--no-same-owner", "-C", directory], check=True)


def check_tree(client, filesystem, directory):
    session = client.post(f"/filesystems/{filesystem}/sessions", json={}).raise_for_status().json()["session"]

    def operation(op, path, **fields):
        request = {"op": op, "path": f"/{directory}/{path}", **fields}
        return client.post(f"/sessions/{session}/operations", json=request).raise_for_status().json()

    files = f"/filesystems/{filesystem}/files/{directory}"
    assert client.get(f"{files}/inline").text == f"{directory}\n"
    assert client.get(f"{files}/hard").text == NUMBERS
    assert not operation("extents", "inline")["extents"] and operation("extents", "chunked")["extents"]
    chunked, hard = (operation("stat", name)["attributes"] for name in ["chunked", "hard"])
    assert chunked == hard and hard["links"] == 2 and hard["permissions"] == 0o640
    assert operation("read_link", "soft")["target"] == "inline"
    assert operation("get_xattr", "inline", name="user.note")["value"] == directory


@pytest.mark.parametrize("release", ["first-release", "level-6", "level-10"])
def test_snapshots_of_an_earlier_release_open(deploy, release):
    deployment = deploy()
    node = deployment.nodes[0]
    unpack(f"{release}-snapshots", node.directory)
    assert len({path.parent for path in node.directory.glob("data/snapshots/*/*.snap")}) == 2
    adopt(deployment, (node.directory / "cluster-id").read_text())
    for table in [node.config["node"], node.config["bootstrap"][0]]:
        table.update(name="a-1", region="a")
    deployment.start()

    for kind in ["volume", "nfs"]:
        wait_for(lambda kind=kind: deployment.cli(kind, "get", f"old-{kind}", "/log/inline", "-", check=False).stdout)
    headers = {"Authorization": f"Bearer {deployment.token}"}
    with httpx.Client(base_url=f"http://{node.address}/v1", headers=headers, timeout=60, trust_env=False) as client:
        filesystems = client.get("/filesystems").json()["filesystems"]
        assert sorted(filesystem["kind"] for filesystem in filesystems) == ["nfs", "volume"]
        for filesystem in filesystems:
            for directory in ["snapshot", "log"]:
                check_tree(client, filesystem["id"], directory)
    for kind in ["volume", "nfs"]:
        deployment.cli(kind, "put", f"old-{kind}", "-", "/new", input="new")
        assert deployment.cli(kind, "get", f"old-{kind}", "/new", "-").stdout == "new"

    # Tags need a higher feature level, which the node raises by itself.
    oldest = deployment.json("volume", "history", "old-volume", "--limit", 1000)["versions"][-1]["version"]
    wait_for(lambda: deployment.cli("volume", "tag", "old-volume", "oldest", "--at", oldest, check=False).returncode == 0)
    deployment.cli("volume", "prune", "old-volume", "--keep", 1, "--yes")
    deployment.cli("nfs", "snapshot", "create", "old-nfs", "upgraded")
    deployment.cli("nfs", "rm", "old-nfs", "/snapshot", "-r")
    for kind in ["volume", "nfs"]:
        deployment.cli(kind, "delete", f"old-{kind}", "--yes")
    node.kill()
    deployment.start()
    for kind in ["volume", "nfs"]:
        wait_for(lambda kind=kind: deployment.cli(kind, "undelete", f"old-{kind}", check=False).returncode == 0)
    assert deployment.cli("nfs", "get", "old-nfs@upgraded", "/snapshot/chunked", "-").stdout == NUMBERS
    assert deployment.cli("volume", "get", "old-volume", "/snapshot/chunked", "-", "--at", "oldest").stdout == NUMBERS
    assert [row["tags"] for row in deployment.json("volume", "history", "old-volume")["versions"]] == [[], ["oldest"]]

    node.process.terminate()
    assert node.process.wait(timeout=60) == 0
    atoll("check", "namespace", node.directory / "data")


def restricted(found, recorded):
    """Drops the fields that the recording release did not report."""
    if isinstance(found, dict) and isinstance(recorded, dict):
        return {key: restricted(found[key], recorded[key]) for key in found if key in recorded}
    if isinstance(found, list) and isinstance(recorded, list) and len(found) == len(recorded):
        return list(map(restricted, found, recorded))
    return found


def fields(tree, *names):
    return {path: [field for field in line.split() if field.partition("=")[0] in names] for path, line in tree.items()}


def file_hashes(api, name):
    [volume] = api("GET", "/filesystems", name=name, kind="volume").json()["filesystems"]
    hashes = fields(read_tree(api, f"/filesystems/{volume['id']}"), "sha256")
    return {path[1:]: field.removeprefix("sha256=") for path, found in hashes.items() for field in found}


def recover_journal(world):
    """Moves the journal's record to this test's mount point and node, and then recovers it as its user would."""
    (point := world.directory / "mount").mkdir()
    [journal] = (world.directory / "journals").iterdir()
    journal = journal.rename(journal.with_name(f"{sha256(bytes(point))[:32]}-1"))
    record = json.loads((journal / "mount.json").read_text())
    record |= {"mountPoint": str(point), "journal": str(journal), "address": world.nodes[0].address, "neighbours": []}
    (journal / "mount.json").write_text(json.dumps(record))
    world.cli("unmount", point)
    assert not journal.exists()


def check_backup(world, api, recorded):
    kept = ["type", "size", "permissions", "owner", "group", "sha256", "target", "user.note"]
    for kind, name in [("volume", "data"), ("nfs", "share")]:
        world.cli("restore", world.directory / "backup", name, "--as", f"restored-{name}")
        [restored] = api("GET", "/filesystems", name=f"restored-{name}", kind=kind).json()["filesystems"]
        assert fields(read_tree(api, f"/filesystems/{restored['id']}"), *kept) == fields(recorded[name]["tree"], *kept)


def have_equal_replicas(world):
    """Digests can be compared only at the same log index."""
    groups = [group for node in world.nodes for group in world.get(node, "/v1/status").json()["groups"]]
    return len({(group["group"], group["applied_index"], group["digest"]) for group in groups}) == len({group["group"] for group in groups})


@pytest.mark.parametrize("level", [15, 18, 24])
def test_a_crashed_cluster_of_an_earlier_release_opens(tmp_path, monkeypatch, level):
    for name in ["journals", "records"]:
        monkeypatch.setenv(f"ATOLL_MOUNT_{name.upper()}", str(tmp_path / name))
    recorded = json.loads((FIXTURES / f"level-{level}-cluster.json").read_text())
    world = recorded_cluster(tmp_path, commit_every_s=1)
    unpack(f"level-{level}-cluster", tmp_path)
    adopt(world, recorded["cluster"])
    first, _, lagging, drained = world.nodes
    with world:
        wait_for(lambda: {row["state"] for row in world.json("status", check=False)["nodes"]} == {"ready"}, timeout=120)
        wait_for(lambda: have_equal_replicas(world), timeout=120)
        api = world.api(first)
        recover_journal(world)
        hashes = recorded["hashes"]
        assert file_hashes(api, "journal") == hashes["journal"]
        wait_for(lambda: file_hashes(api, "staged") == hashes["staged"])
        # The election decides whether the uncommitted entry survives.
        assert file_hashes(api, "tail") in [hashes["tail"], {"committed": hashes["tail"]["committed"]}]

        # This node has replayed a part of the entries from its own log, and has received the rest.
        for name, expected in recorded["filesystems"].items():
            found = describe(world.api(lagging), expected["reports"]["record"], level)
            assert restricted(found["reports"], expected["reports"]) == expected["reports"], name
            assert found["versions"] == expected["versions"], name
            assert found["tree"] == expected["tree"], name
        assert {node["id"]: node["state"] for node in api("GET", "/nodes").json()["nodes"]}[drained.id] == "drained"
        assert restricted(api("GET", "/trash").json()["filesystems"], recorded["trash"]) == recorded["trash"]
        for deleted in recorded["trash"]:
            world.cli("volume", "undelete", deleted["name"])
            assert file_hashes(api, deleted["name"]) == hashes["deleted"]
        check_backup(world, api, recorded["filesystems"])

        for kind, name in [("volume", "data"), ("nfs", "share")]:
            world.cli(kind, "put", name, "-", "/log/edited", "--force", input=NUMBERS, node=lagging)
            assert world.cli(kind, "get", name, "/log/edited", "-").stdout == NUMBERS
        wait_for(lambda: have_equal_replicas(world), timeout=120)
        report = findings(world)
        assert ("ok", "groups") in {found[:2] for found in report} and all(grade != "wrong" for grade, _, _ in report), report
        for node in world.nodes:
            node.process.terminate()
        assert [node.process.wait(timeout=60) for node in world.nodes] == [0] * len(world.nodes)
    atoll("check", "namespace", first.directory / "data")
