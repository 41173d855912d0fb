"""Clusters set up as the deploy guide describes: a certificate authority, and a directory and a process for each node."""

import json
import os
import random
import re
import subprocess
from pathlib import Path

import httpx

from clusters import PLAIN_HTTP, wait_for

PEER_PORT, HTTP_PORT = 7400, 7480
#: Without repetition, because several deployments run at once.
NETWORKS = (f"127.{100 + number // 256}.{number % 256}" for number in random.sample(range(151 * 256), 10_000))


def atoll(*arguments, check=True, variables=None, **options):
    command = [os.environ["ATOLL_BINARY"], *map(str, arguments)]
    result = subprocess.run(command, env={**os.environ, **(variables or {})}, capture_output=True, text=True, timeout=180, **options)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


class Node:
    """Change `config` before `start`. Each node has a loopback address of its own, so all use the standard ports."""

    def __init__(self, directory, number, host):
        self.directory, self.id, self.host = directory, number, host
        self.name, self.region = f"node-{number}", f"region-{number}"
        self.address = f"{host}:{HTTP_PORT}"
        self.config = {}
        self.process = None

    @property
    def log(self):
        return (self.directory / "log").read_text()

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def start(self):
        (self.directory / "node.yaml").write_text(json.dumps(self.config))
        self.launch()

    def launch(self):
        """Starts the node with the node.yaml that its directory has."""
        command = [os.environ["ATOLL_BINARY"], "node", "--config", self.directory / "node.yaml"]
        with (self.directory / "log").open("a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def is_ready(self):
        assert self.process.poll() is None, self.log
        host = self.config.get("listen", {}).get("http_host", self.host)
        try:
            return httpx.get(f"http://{host}:{HTTP_PORT}/healthz", **PLAIN_HTTP).is_success
        except httpx.TransportError:
            return False

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()


class Deployment:
    def __init__(self, directory, count, issue_options=()):
        self.directory = Path(directory)
        self.authority = self.directory / "authority"
        atoll("ca", "init", self.authority)
        network = next(NETWORKS)
        self.nodes = [Node(self.directory / f"node-{number}", number, f"{network}.{number}") for number in range(1, count + 1)]
        peers = [f"{node.host}:{PEER_PORT}" for node in self.nodes]
        founders = [
            {"id": node.id, "name": node.name, "region": node.region, "peer": peer, "gossip": peer, "http": node.address}
            for node, peer in zip(self.nodes, peers, strict=True)
        ]
        for node in self.nodes:
            issued = atoll("ca", "issue", self.authority, node.directory, "--node", node.id, "--host", node.host, *issue_options)
            self.id = re.search(r"cluster (\w{22})\b", issued.stdout)[1]
            node.config = {**self._config(node, self.nodes), "bootstrap": founders}

    def _config(self, node, seeds):
        return {
            "node": {"id": node.id, "name": node.name, "region": node.region},
            "cluster": {"id": self.id, "name": "test"},
            "data_dir": str(node.directory / "data"),
            "tls_dir": str(node.directory),
            "gossip_key_file": str(node.directory / "gossip-keys"),
            "admin_token_file": str(node.directory / "admin-token"),
            "listen": {"host": node.host, "peer": PEER_PORT, "gossip": PEER_PORT, "http": HTTP_PORT},
            "seeds": [f"{seed.host}:{PEER_PORT}" for seed in seeds],
        }

    @property
    def token(self):
        return (self.authority / "admin-token").read_text().split()[0]

    def start(self):
        for node in self.nodes:
            node.start()
        for node in self.nodes:
            wait_for(node.is_ready)
        return self

    def join(self, region, host=None, **settings):
        """Starts a node with a new id, whose seeds are the running nodes. `settings` are keys of the `node` section."""
        first, number = self.nodes[0], len(self.nodes) + 1
        node = Node(self.directory / f"node-{number}", number, host or f"{first.host.rpartition('.')[0]}.{number}")
        node.region = region
        atoll("ca", "issue", self.authority, node.directory, "--node", number, "--host", node.host)
        node.config = self._config(node, [other for other in self.nodes if other.is_running])
        node.config["node"] |= settings
        self.nodes.append(node)
        node.start()
        wait_for(node.is_ready)
        return node

    def kill(self):
        for node in self.nodes:
            node.kill()

    def cli(self, *arguments, check=True, variables=None, node=None, **options):
        """Runs a command against `node` or the first one, with the admin token."""
        variables = {"ATOLL_ENDPOINT": (node or self.nodes[0]).address, "ATOLL_TOKEN": self.token, **(variables or {})}
        return atoll(*arguments, check=check, variables=variables, **options)

    def json(self, *arguments, **options):
        return json.loads(self.cli(*arguments, "--json", **options).stdout)

    def get(self, node, path, token=None):
        headers = {"authorization": f"Bearer {token or self.token}"}
        return httpx.get(f"http://{node.address}{path}", headers=headers, timeout=60, **PLAIN_HTTP).raise_for_status()
