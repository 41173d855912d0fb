"""Opens snapshots, and the log after them, that earlier releases wrote (fixtures/make-snapshots.sh).

Tests/ProcessTests/UpgradeTests.swift covers old versions, tokens and pruning.
"""

import shutil
import subprocess
from pathlib import Path

import httpx
import pytest

from clusters import wait_for
from deployments import atoll

FIXTURES = Path(__file__).parent / "fixtures"
NUMBERS = "".join(f"{number}\n" for number in range(1, 3001))


def adopt(deployment, cluster):
    """Replaces the CA with a new one for the cluster id that the data belongs to."""
    node, authority = deployment.nodes[0], deployment.authority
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
    atoll("ca", "issue", authority, deployment.directory / "identity", "--node", 1, "--host", node.host)
    shutil.copytree(deployment.directory / "identity", node.directory, dirs_exist_ok=True)
    node.config["cluster"]["id"] = cluster
    for table in [node.config["node"], node.config["bootstrap"][0]]:
        table.update(name="a-1", region="a")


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
    subprocess.run(["tar", "-xf", FIXTURES / f"{release}-snapshots.tar.xz", "--no-same-owner", "-C", node.directory], check=True)
    assert len({path.parent for path in node.directory.glob("data/snapshots/*/*.snap")}) == 2
    adopt(deployment, (node.directory / "cluster-id").read_text())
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
