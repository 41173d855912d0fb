"""The steps of the deploy guide, and the errors that its mistakes cause."""

import json

from clusters import wait_for
from deployments import PEER_PORT, atoll
from runbooks import check_stored, refusal, store, wait_until_healthy
from test_monitoring import Scrape

FOUNDERS = ["--founder", "a,eu,127.0.0.2", "--founder", "b,us,127.0.0.3"]


def test_three_founders_form_a_cluster(deploy):
    deployment = deploy(3).start()
    deployment.cli("volume", "create", "data")
    deployment.cli("volume", "put", "data", "-", "/hello", input="hello")
    assert (
        deployment.cli("volume", "get", "data", "/hello", "-", variables={"ATOLL_ENDPOINT": deployment.nodes[2].address}).stdout == "hello"
    )


def issue_and_start(deployment, node, *options):
    """Starts the node with the node.yaml that `ca issue` writes."""
    node.directory = deployment.directory / "out" / str(node.id)
    atoll("ca", "issue", deployment.authority, node.directory, "--node", node.id, *options, "--https-only", "--weight", 250 * node.id)
    file = node.directory / "node.yaml"
    text = file.read_text()
    # The nodes share this machine, so each gets its own paths and listens on its own address.
    for standard, own in {
        "/etc/atoll": node.directory,
        "/var/lib/atoll": node.directory / "data",
        "{host: 0.0.0.0": f"{{host: {node.host}",
        "http_host: 127.0.0.1": f"http_host: {node.host}",
    }.items():
        assert standard in text
        text = text.replace(standard, str(own))
    file.write_text(text)
    node.launch()


def test_nodes_start_with_the_configuration_that_ca_issue_writes(deploy):
    deployment = deploy(4)
    *founders, later = deployment.nodes
    listing = [word for node in founders for word in ("--founder", f"{node.name},{node.region},{node.host}")]
    for node in founders:
        issue_and_start(deployment, node, *listing)
    for node in founders:
        wait_for(node.is_ready)
    identity = ["--name", later.name, "--region", later.region, "--host", later.host]
    issue_and_start(deployment, later, *identity, "--seed", f"{founders[0].host}:{PEER_PORT}", "--new-region")
    wait_for(later.is_ready)

    def over_https(node):
        return {"variables": {"ATOLL_ENDPOINT": f"https://{node.host}:7443", "ATOLL_CA_FILE": str(deployment.authority / "ca.pem")}}

    def listed():
        return [(node["id"], node["name"], node["region"], node["weight"]) for node in deployment.json("node", "list", **first)["nodes"]]

    first, last = over_https(founders[0]), over_https(later)
    wait_for(lambda: listed() == [(node.id, node.name, node.region, 250 * node.id) for node in deployment.nodes])
    deployment.cli("volume", "create", "data", **first)
    store(deployment, "volume", "data", **first)
    check_stored(deployment, "volume", "data", **last)
    wait_until_healthy(deployment, **first)


def test_invalid_options_of_ca_issue_write_nothing(tmp_path):
    atoll("ca", "init", tmp_path / "authority")
    before = {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")}
    for options, message in [
        (["--node", 1, "--founder", "a,eu"], "expected NAME,REGION,HOST"),
        (["--node", 1, "--founder", "a,,127.0.0.2"], "expected NAME,REGION,HOST"),
        (["--node", 3, *FOUNDERS], "there are only 2 founders"),
        (["--node", 1, *FOUNDERS, "--founder", "a,ap,127.0.0.4"], "the same name or host"),
        (["--node", 1, *FOUNDERS, "--founder", "c,ap,127.0.0.3"], "the same name or host"),
        (["--node", 1, *FOUNDERS, "--founder", "c d,ap,127.0.0.4"], "bootstrap[2].name"),
        (["--node", 1, *FOUNDERS, "--founder", "c,ap,127.0.0.4:7400"], "127.0.0.4:7400"),
        (["--node", 1, *FOUNDERS, "--founder", "c,ap,bad host"], "bad host"),
        (["--node", 1, *FOUNDERS, "--seed", "127.0.0.2:7400"], "--founder cannot be combined"),
        (["--node", 1, *FOUNDERS, "--weight", 0], "weight"),
        (["--node", 1, "--host", "127.0.0.2", "--weight", 5], "--weight applies only to node.yaml"),
        (["--node", 3, "--name", "c", "--host", "127.0.0.4"], "node.yaml needs --name, --region, --host and --seed"),
        (["--client", "laptop", *FOUNDERS], "--client cannot be combined"),
        (FOUNDERS, "--node N"),
    ]:
        result = atoll("ca", "issue", tmp_path / "authority", tmp_path / "out", *options, check=False)
        assert (result.returncode, message in result.stderr) == (2, True), (options, result.stderr)
        assert {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")} == before, options


def start_error(node, text):
    (node.directory / "node.yaml").write_text(text)
    result = atoll("node", "--config", node.directory / "node.yaml", check=False)
    assert result.returncode != 0
    assert not (node.directory / "data").exists()
    return result.stderr


def test_sizes_take_units(deploy):
    deployment = deploy()
    node = deployment.nodes[0]
    for size, message in [("4 gigs", "must be a size, such as"), ("-1GiB", "must be a size, such as"), ("1 MiB", "16")]:
        error = start_error(node, json.dumps({**node.config, "limits": {"cache_bytes": size}}))
        assert "limits.cache_bytes" in error
        assert message in error
    # No disk has this reserve, so the setting has a visible effect.
    node.config["limits"] = {"cache_bytes": "512 MiB", "scrub_bytes_per_s": "1GB", "disk_reserve_bytes": "1000TiB"}
    deployment.start()
    wait_for(lambda: Scrape(deployment, node).select("atoll_disk_free_bytes") == [({}, 0)])


def test_a_yaml_error_names_its_line(deploy):
    error = start_error(deploy().nodes[0], "node:\n  id: 1\n name: a\n")
    assert "node.yaml" in error
    assert "line 3: invalid YAML" in error
    assert "check the indentation" in error


def test_connection_errors_say_what_to_do(deploy):
    deployment = deploy().start()
    node = deployment.nodes[0]
    assert "no token was given" in atoll("volume", "list", "--endpoint", node.address, check=False).stderr
    assert "no token was given" not in refusal(deployment, "volume", "list", variables={"ATOLL_TOKEN": "not-this-clusters-token"})
    node.kill()
    for command in (["volume", "list", "--timeout", 1], ["status"]):
        error = refusal(deployment, *command, "--endpoint", node.address)
        assert node.address in error
        assert "atoll up" not in error
