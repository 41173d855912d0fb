"""Real local clusters for the tests, and ways to observe them."""

import contextlib
import json
import os
import ssl
import subprocess
import sys
import time
from pathlib import Path

import atoll

REGIONS = ["us-east-1", "eu-west-1", "ap-northeast-1"]
#: Shell commands for a private mount namespace. They give /dev/fuse the mode that udev would, on a machine without udev.
FUSE_FOR_ALL_USERS = "mkdir dev; mount -t tmpfs none dev; cp -a /dev/fuse dev; chmod 666 dev/fuse; mount --bind dev/fuse /dev/fuse; "
# Options of an httpx client without TLS. By default each new client loads the CA bundle, which takes 30 ms of processor time.
PLAIN_HTTP = {"trust_env": False, "verify": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}


def wait_for(condition, timeout=60):
    """Returns the condition's first true value."""
    deadline = time.monotonic() + timeout
    while not (value := condition()):
        assert time.monotonic() < deadline, f"still false after {timeout} s: {condition}"
        time.sleep(0.05)
    return value


class Cluster:
    def __init__(self, directory):
        self.directory = Path(directory)
        self.program = os.environ["ATOLL_BINARY"]

    @property
    def variables(self):
        return {**os.environ, "ATOLL_CLUSTER": str(self.directory)}

    @property
    def token(self):
        return (self.directory / "admin-token").read_text().strip()

    @property
    def nodes(self):
        return self.json("status")["nodes"]

    def client(self, **options):
        return atoll.Client(data_dir=self.directory, **options)

    def cli(self, *arguments, check=True):
        result = subprocess.run([self.program, *map(str, arguments)], env=self.variables, capture_output=True, text=True, timeout=120)
        assert not check or result.returncode == 0, result.stderr
        return result

    def json(self, *arguments):
        return json.loads(self.cli(*arguments, "--json", check=False).stdout)

    def python(self, *arguments, **options):
        """Runs a Python program against this cluster."""
        options = {"env": self.variables, "capture_output": True, "text": True, "timeout": 240, **options}
        return subprocess.run([sys.executable, *map(str, arguments)], **options)


@contextlib.contextmanager
def running_cluster(directory, *, regions=REGIONS, nodes_per_region=1, map="none"):
    cluster = Cluster(directory)
    try:
        cluster.cli("up", "--detach", "--regions", ",".join(regions), "--nodes-per-region", nodes_per_region, "--map", map)
        yield cluster
    finally:
        cluster.cli("down", check=False)
