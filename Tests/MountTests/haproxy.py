"""haproxy in front of a cluster, and a network namespace for its clients in which no node has an address."""

import contextlib
import ctypes
import os
import socket
import subprocess
import uuid
from concurrent.futures import ThreadPoolExecutor

from clusters import wait_for

CLONE_NEWNET = 0x40000000
CONFIGURATION = """
global
    stats socket abns@{control} level admin
defaults
    mode {mode}
    timeout connect 2s
    timeout client 11m
    timeout server 11m
    retries 3
    option redispatch 1
    option abortonclose
listen atoll
    bind fd@{listener}
    balance roundrobin
    option allbackups
    option httpchk GET /readyz
    default-server check inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
"""


def listen_in_new_namespace():
    """Returns a listening socket, and a descriptor of its namespace. Call it in a thread of its own, which stays in that namespace."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    return socket.create_server(("127.0.0.1", 0), backlog=1024), os.open("/proc/thread-self/ns/net", os.O_RDONLY)


class Clients:
    """Runs programs that can reach only the load balancer."""

    def __init__(self, cluster, address, namespace, control):
        self.program, self.address, self.control_name = cluster.program, address, control
        self.enter = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{namespace}"]
        self.variables = os.environ | {"ATOLL_ENDPOINT": address, "ATOLL_TOKEN_FILE": str(cluster.directory / "admin-token")}

    def run(self, *command, check=True):
        result = subprocess.run([*self.enter, *map(str, command)], env=self.variables, capture_output=True, text=True, timeout=180)
        assert not check or result.returncode == 0, result.stdout + result.stderr
        return result

    def cli(self, *arguments, check=True):
        return self.run(self.program, *arguments, check=check)

    def control(self, command):
        """Sends a command to haproxy's runtime API."""
        with socket.socket(socket.AF_UNIX) as connection:
            # haproxy pads an abstract name with zeros.
            connection.connect(f"\0{self.control_name}".ljust(108, "\0"))
            connection.sendall(f"{command}\n".encode())
            assert not connection.makefile().read().strip()

    def start(self, *arguments, **options):
        return subprocess.Popen([*self.enter, self.program, *map(str, arguments)], env=self.variables, **options)


@contextlib.contextmanager
def balancing(cluster, mode, directory, addresses=None):
    """`addresses` are the backends; by default the API of every node."""
    with ThreadPoolExecutor(1) as pool:
        listener, namespace = pool.submit(listen_in_new_namespace).result()
    addresses = addresses or [node["endpoints"]["http"] for node in cluster.nodes]
    servers = "".join(f"    server n{number} {address}\n" for number, address in enumerate(addresses))
    control = uuid.uuid4().hex
    (path := directory / "haproxy.cfg").write_text(CONFIGURATION.format(mode=mode, listener=listener.fileno(), control=control) + servers)
    with listener, subprocess.Popen(["haproxy", "-db", "-f", path], pass_fds=[listener.fileno()]) as process:
        try:
            clients = Clients(cluster, f"127.0.0.1:{listener.getsockname()[1]}", namespace, control)
            wait_for(lambda: process.poll() is not None or clients.cli("volume", "list", check=False).returncode == 0)
            assert process.poll() is None
            yield clients
        finally:
            process.kill()
            os.close(namespace)
