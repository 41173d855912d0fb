"""Steps and observations that the tests of outages and recovery share."""

import random

from clusters import wait_for

#: One file that is stored in the metadata, and one that is stored in chunks.
FILES = {"/small": "inline", "/large": random.Random(1).randbytes(300_000).hex()}


def store(deployment, kind, name, files=FILES, **options):
    """A volume's files are in every region when this returns."""
    wait = ["--wait", "all"] if kind == "volume" else []
    for path, content in files.items():
        deployment.cli(kind, "put", name, "-", path, *wait, input=content, **options)


def check_stored(deployment, kind, name, files=FILES, **options):
    for path, content in files.items():
        is_intact = deployment.cli(kind, "get", name, path, "-", **options).stdout == content
        assert is_intact, f"{path} of {name} differs"


def replica(deployment, node, filesystem):
    """The node's own report of its replica, or None."""
    groups = deployment.get(node, "/v1/status").json()["groups"]
    return next((group for group in groups if group["filesystem"] == filesystem), None)


def wait_for_voters(deployment, filesystem, nodes):
    """Waits until the Raft configuration has these voters on each of them. None is the catalog."""
    wanted = sorted(node.id for node in nodes)
    for node in nodes:
        wait_for(lambda node=node: sorted((replica(deployment, node, filesystem) or {}).get("voters", [])) == wanted, timeout=120)


def lose(deployment, *nodes):
    """Kills the nodes, and waits until every other node considers them dead."""
    for node in nodes:
        node.kill()

    def dead(observer):
        return {member["id"] for member in deployment.get(observer, "/v1/members").json()["members"] if member["status"] == "dead"}

    for observer in (node for node in deployment.nodes if node.is_running):
        wait_for(lambda observer=observer: dead(observer) >= {node.id for node in nodes})


def findings(deployment, **options):
    """What `doctor` reports, as (grade, subject, text)."""
    return [(found["grade"], found["what"], found["text"]) for found in deployment.json("doctor", check=False, **options)["findings"]]


def wait_until_healthy(deployment, **options):
    wait_for(lambda: {("ok", "nodes"), ("ok", "groups")} <= {found[:2] for found in findings(deployment, **options)}, timeout=120)
    assert deployment.json("status", **options)["outages"] == []


def refusal(deployment, *arguments, code=1, **options):
    """The error of a command that must fail. It has no terminal."""
    result = deployment.cli(*arguments, check=False, **{"input": "", **options})
    assert result.returncode == code, result.stdout + result.stderr
    return result.stderr
