"""Every option of `atoll up` takes effect or is refused, on a new cluster and on a running one. Some options need a bucket."""

import json
import os
import re
from collections.abc import Callable
from typing import NamedTuple

import pytest

from clusters import Cluster


class Option(NamedTuple):
    #: URL, KEY, MAP and DIRECTORY stand for paths of the test.
    arguments: str
    has_effect: Callable
    #: The error on a running cluster that was created without the option; None if the option takes effect there.
    refusal: str | None = None
    #: Replaces `arguments` on the running cluster.
    later: str | None = None


def config(cluster):
    return (cluster.directory / "nodes/a-1/config.yaml").read_text()


def regions(cluster):
    return [node["region"] for node in cluster.nodes]


def mapped_ms(cluster):
    return {pair["map_ms"] for pair in cluster.json("regions", "--wait", 0)["pairs"] if pair["from"] != pair["to"]}


RUNNING = "node a-1 is running"
OPTIONS = {
    "--regions": Option("--regions a,b", lambda cluster, _: set(regions(cluster)) == {"a", "b"}),
    "--nodes-per-region": Option("--nodes-per-region 2", lambda cluster, _: regions(cluster).count("a") == 2),
    "--map": Option("--map MAP --regions a,b", lambda cluster, _: mapped_ms(cluster) == {7}),
    "--network": Option(
        "--network loopback",
        lambda cluster, _: cluster.json("status")["network"] == "loopback",
        "has the network loopback|network namespaces",
        later="--network namespaces",
    ),
    "--object-store": Option("--object-store URL", lambda cluster, _: "url: s3://" in config(cluster), RUNNING),
    "--object-cache": Option("--object-cache 16MiB --object-store URL", lambda cluster, _: "16777216" in config(cluster), RUNNING),
    "--object-key-file": Option("--object-key-file KEY --object-store URL", lambda cluster, _: "/bucket.key" in config(cluster), RUNNING),
    "--data-dir": Option("--data-dir DIRECTORY", lambda cluster, output: json.loads(output)["data_dir"] == str(cluster.directory)),
    "--json": Option("--json", lambda cluster, output: len(json.loads(output)["nodes"]) == len(cluster.nodes)),
    "--detach": Option("--detach", lambda cluster, _: all(node["pid"] for node in cluster.nodes)),
}


@pytest.fixture(scope="module")
def up(minio, tmp_path_factory):
    """Runs `atoll up --detach --json` with each of the given options once."""
    folder = tmp_path_factory.mktemp("inputs")
    (folder / "pings.csv").write_text("a,b,7\n")
    (folder / "bucket.key").write_bytes(os.urandom(32))
    (folder / "bucket.key").chmod(0o600)
    values = {"URL": f"s3://{minio.make_bucket()}", "KEY": folder / "bucket.key", "MAP": folder / "pings.csv"}

    def run(cluster, arguments):
        options = dict.fromkeys(re.findall(r"--\S+(?: [^-]\S*)?", f"--detach --json {arguments}"))
        words = [(values | {"DIRECTORY": cluster.directory}).get(word, word) for option in options for word in option.split()]
        # With --data-dir, only the option leads to the cluster.
        return (Cluster(folder / "unused") if "--data-dir" in words else cluster).cli("up", *words, check=False)

    with pytest.MonkeyPatch.context() as patch:
        for name, value in minio.variables.items():
            patch.setenv(name, value)
        yield run


def started(up, directory, arguments):
    cluster = Cluster(directory / "cluster")
    try:
        result = up(cluster, arguments)
        assert result.returncode == 0, result.stderr
        yield cluster, result.stdout
    finally:
        cluster.cli("down", check=False)


@pytest.fixture(scope="module")
def created_with_all(up, tmp_path_factory):
    yield from started(up, tmp_path_factory.mktemp("new"), " ".join(option.arguments for option in OPTIONS.values()))


@pytest.fixture(scope="module")
def running(up, tmp_path_factory):
    yield from started(up, tmp_path_factory.mktemp("running"), "--regions a --map none")


def test_the_table_has_every_option(tmp_path):
    text = Cluster(tmp_path).cli("up", "--help").stdout
    assert set(re.findall(r"^  (?:-\w, )?(--[\w-]+)", text, re.MULTILINE)) - {"--help", "--version"} == set(OPTIONS)


@pytest.mark.parametrize("option", OPTIONS.values(), ids=OPTIONS)
def test_on_a_new_cluster(created_with_all, option):
    assert option.has_effect(*created_with_all)


@pytest.mark.parametrize("option", OPTIONS.values(), ids=OPTIONS)
def test_on_a_running_cluster(up, running, option):
    cluster, _ = running
    result = up(cluster, option.later or option.arguments)
    if option.refusal:
        assert result.returncode != 0
        assert re.search(option.refusal, result.stderr)
    else:
        assert result.returncode == 0, result.stderr
        assert option.has_effect(cluster, result.stdout)
