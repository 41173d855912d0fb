"""With HTTPS on, no token and no content crosses the network in clear text, even for clients that use the plain ports on loopback."""

import json
import os
import subprocess
import sys

import pytest

from clusters import wait_for
from deployments import atoll
from networks import Network
from test_https import SDK

REGIONS = {1: "east", 2: "east", 3: "west"}
MARKER = os.urandom(16).hex()

S3 = """
import boto3, botocore.config, json, sys
keys, marker = json.loads(sys.argv[1]), sys.argv[2].encode()
config = botocore.config.Config(s3={"addressing_style": "path"}, proxies={})
session = boto3.Session(keys["access_key_id"], keys["secret_access_key"])
s3 = session.client("s3", "east", endpoint_url="http://127.0.0.1:7490", config=config)
for bucket in ["data", "shared"]:
    s3.put_object(Bucket=bucket, Key="from-s3", Body=marker)
    assert s3.get_object(Bucket=bucket, Key="from-s3")["Body"].read() == marker
"""

SDK_FAILOVER = """
import atoll, io, sys
volume = atoll.Volume.from_name("kept")
with volume.batch_upload() as batch:
    batch.put_file(io.BytesIO(sys.argv[1].encode()), "/from-python")
print("ready", flush=True)
input()
assert b"".join(volume.read_file("/from-python")).decode() == sys.argv[1]
"""


class Hosts:
    def __init__(self, network, directory):
        self.network, self.directory, self.nodes = network, directory, {}
        atoll("ca", "init", directory / "authority")
        self.token = (directory / "authority/admin-token").read_text().strip()
        # No CA file: that is how clients of the plain port were set up before the cluster had HTTPS.
        self.variables = os.environ | {"ATOLL_ENDPOINT": "127.0.0.1:7480", "ATOLL_TOKEN": self.token, "PYTHONPATH": str(SDK)}

    def start(self, number, options=(), extra="", edit=("", "")):
        home = self.directory / str(number)
        founders = [f"--founder=node-{each},{region},{Network.address(each)}" for each, region in REGIONS.items()]
        atoll("ca", "issue", self.directory / "authority", home, "--node", number, "--directory", home, *founders, *options)
        text = (home / "node.yaml").read_text().replace("/var/lib/atoll", str(home / "data")).replace(*edit)
        (home / "node.yaml").write_text(text + extra)
        with (home / "log").open("w") as log:
            command = self.network.command(number, os.environ["ATOLL_BINARY"], "node", "--config", home / "node.yaml")
            self.nodes[number] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def run(self, number, *command, check=True, **options):
        command = self.network.command(number, *command)
        result = subprocess.run(command, env=self.variables, capture_output=True, text=True, timeout=180, **options)
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result

    def cli(self, number, *arguments, **options):
        return self.run(number, os.environ["ATOLL_BINARY"], *arguments, **options)

    def wait_until_ready(self):
        def states():
            return [node["state"] for node in json.loads(self.cli(1, "status", "--json", check=False).stdout or "{}").get("nodes", [])]

        wait_for(lambda: states() == ["ready"] * 3)

    def warnings(self):
        return {
            each["what"]
            for each in json.loads(self.cli(1, "doctor", "--json", check=False).stdout)["findings"]
            if each["grade"] == "doubtful"
        }


@pytest.fixture
def hosts(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("a network namespace needs root")
    with Network(3) as network:
        hosts = Hosts(network, tmp_path)
        yield hosts
        for node in hosts.nodes.values():
            node.kill()
            node.wait()


@pytest.mark.long
def test_a_capture_finds_neither_a_token_nor_content(hosts, tmp_path):
    for number in REGIONS:
        hosts.start(number, ["--plain-http"], "s3: {}\n")
    hosts.wait_until_ready()
    assert {"HTTP port of node-3", "S3 port of node-3"} <= hosts.warnings()
    for command in [["members"], ["regions"], ["node", "list"], ["keys", "list"], ["gc"]]:
        hosts.cli(1, *command)
    # The third node relays S3 requests to the primary region, and forwards changes of tags to the leader.
    hosts.cli(1, "volume", "create", "data")
    hosts.cli(1, "nfs", "create", "shared")
    keys = hosts.cli(1, "token", "create", "s3", "--s3", "--write", "--json").stdout
    for number in REGIONS:
        for kind, name in [("volume", "data"), ("nfs", "shared")]:
            hosts.cli(number, kind, "put", name, "-", f"/{number}", input=MARKER * 10_000)
            assert MARKER in hosts.cli(number, kind, "get", name, f"/{number}", "-").stdout
        hosts.run(number, sys.executable, "-c", S3, keys, MARKER)
    hosts.cli(3, "volume", "tag", "data", "release")
    hosts.cli(3, "backup", tmp_path / "backup")
    hosts.cli(3, "ca", "renew", tmp_path / "authority", "--all")

    # A mount and the SDK on the first host fail over to the second.
    hosts.cli(1, "volume", "create", "kept")
    script = f"echo {MARKER} >$0/before; sync $0; echo ready; read _; echo {MARKER} >$0/after; sync $0"
    mount = [os.environ["ATOLL_BINARY"], "run", "--mount", f"volume/kept:{tmp_path}/m", "--", "sh", "-ec", script, tmp_path / "m"]
    pipes = {"env": hosts.variables, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    commands = [mount, [sys.executable, "-c", SDK_FAILOVER, MARKER]]
    clients = [subprocess.Popen(hosts.network.command(1, *command), **pipes) for command in commands]
    try:
        assert [client.stdout.readline() for client in clients] == ["ready\n"] * 2
        hosts.nodes[1].kill()
        for client in clients:
            client.communicate("\n", timeout=180)
            assert client.returncode == 0
    finally:
        for client in clients:
            client.kill()
    assert MARKER in hosts.cli(2, "volume", "get", "kept", "/after", "-").stdout

    secrets = [secret.encode() for secret in (MARKER, hosts.token, json.loads(keys)["access_key_id"], "HTTP/1.1")]
    traffic = hosts.network.traffic()
    assert len(traffic) > 1 << 20 and not [secret for secret in secrets if secret in traffic]
    # As a control, the capture finds a client whose endpoint is the plain port of another host.
    hosts.cli(3, "volume", "get", "kept", "/after", "-", "--endpoint", f"{Network.address(2)}:7480")
    wait_for(lambda: all(secret.encode() in hosts.network.traffic() for secret in (MARKER, hosts.token)))


def test_generated_configurations_are_safe_and_the_plain_port_can_be_off(hosts):
    for number in REGIONS:
        hosts.start(number, edit=("http: 7480", "http: off") if number == 3 else ("", ""))
    hosts.wait_until_ready()
    assert not [what for what in hosts.warnings() if "port" in what]
    listening = {number: hosts.run(number, "ss", "-Hltn").stdout for number in REGIONS}
    assert "127.0.0.1:7480" in listening[1] and ":7480" not in listening[3] and ":7443" in listening[3]
