"""A command does only what its prompt showed, also if the cluster changes while the prompt is open."""

import os

import httpx
import pytest

from clusters import wait_for
from prompts import confirm_after
from runbooks import check_stored, lose, store


def confirm(deployment, *arguments, meanwhile=lambda: None):
    variables = {**os.environ, "ATOLL_ENDPOINT": deployment.nodes[0].address, "ATOLL_TOKEN": deployment.token}
    return confirm_after(meanwhile, arguments, variables)


def test_prune_drops_only_the_versions_that_it_counted(deploy):
    deployment = deploy().start()
    deployment.cli("volume", "create", "data")

    def commit(content):
        deployment.cli("volume", "put", "data", "-", "/file", "-f", input=content)

    def commit_and_tag():
        commit("4")
        deployment.cli("volume", "tag", "data@1", "kept")

    def versions():
        return [entry["version"] for entry in deployment.json("volume", "history", "data")["versions"]]

    prune = ["volume", "prune", "data", "--keep", 1]
    commit("1")
    commit("2")
    assert confirm(deployment, *prune, meanwhile=lambda: commit("3")) == 1
    assert confirm(deployment, *prune, meanwhile=commit_and_tag) == 1
    assert versions() == [4, 3, 2, 1, 0]
    assert confirm(deployment, *prune) == 0
    assert versions() == [4, 1]


@pytest.mark.long
def test_app_stop_spares_a_new_app_of_that_name(deploy):
    deployment = deploy().start()
    url, headers = f"http://{deployment.nodes[0].address}/v1/apps", {"authorization": f"Bearer {deployment.token}"}

    def start():
        httpx.post(url, json={"name": "job", "lease_s": 300}, headers=headers, trust_env=False).raise_for_status()

    def restart():
        deployment.cli("app", "stop", "job", "-y")
        start()

    def running():
        return sum(app["state"] == "running" for app in deployment.json("app", "list")["apps"])

    start()
    assert (confirm(deployment, "app", "stop", "job", meanwhile=restart), running()) == (1, 1)
    assert (confirm(deployment, "app", "stop", "job"), running()) == (0, 0)


@pytest.mark.long
def test_a_forced_removal_loses_only_what_it_listed(deploy):
    deployment = deploy(3).start()

    def create():
        deployment.cli("nfs", "create", "data", "--primary", "region-3")
        store(deployment, "nfs", "data")

    assert confirm(deployment, "node", "remove", "node-3", "--force", meanwhile=create) == 1
    check_stored(deployment, "nfs", "data")
    assert confirm(deployment, "node", "remove", "node-3", "--force") == 0


@pytest.mark.long
def test_a_recovery_spares_a_node_that_has_returned(deploy):
    deployment = deploy(3).start()
    survivor, *lost = deployment.nodes
    recover = ["node", "recover", "node-2", "node-3"]

    def members():
        return deployment.get(survivor, "/v1/members").json()["members"]

    def return_only():
        lost[0].start()
        wait_for(lambda: [member["status"] for member in members()].count("alive") == 2)

    def removed():
        return {node["name"] for node in deployment.get(survivor, "/v1/nodes").json()["nodes"] if node["state"] == "removed"}

    lose(deployment, *lost)
    assert (confirm(deployment, *recover, meanwhile=return_only), removed()) == (1, set())
    lose(deployment, lost[0])
    assert (confirm(deployment, *recover), removed()) == (0, {"node-2", "node-3"})


@pytest.mark.long
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_backups_are_deleted_only_from_the_directory_that_was_shown(deploy, tmp_path, is_encrypted):
    deployment, place = deploy().start(), tmp_path / "backups"
    deployment.cli("volume", "create", "data")
    (key := tmp_path / "key").write_bytes(os.urandom(32))
    key.chmod(0o600)
    backup = ["backup", place, *(["--key-file", key] if is_encrypted else [])]

    def fill():
        for _ in range(2):
            deployment.cli(*backup)

    def replace():
        place.rename(tmp_path / "earlier")
        fill()

    def count():
        return len(deployment.json(*backup, "--list")["backups"])

    fill()
    assert (confirm(deployment, *backup, "--keep", 1, meanwhile=replace), count()) == (1, 2)
    deployment.cli(*backup)
    newest = max((place / "backups").iterdir())
    assert (confirm(deployment, *backup, "--keep", 2, meanwhile=lambda: newest.rename(tmp_path / "aside")), count()) == (1, 2)
    assert (confirm(deployment, *backup, "--keep", 1), count()) == (0, 1)
