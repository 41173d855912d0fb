"""Hosts in network namespaces around one bridge, whose traffic is captured. Needs root."""

import contextlib
import ctypes
import os
import socket
import subprocess
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor

CLONE_NEWNET, ETH_P_ALL, SO_RCVBUFFORCE, SOL_PACKET, PACKET_STATISTICS = 0x4000_0000, 3, 33, 263, 6


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)


class Network:
    """Host N, from 1, has the address 10.77.0.N. Nothing is connected to the machine's own network."""

    def __init__(self, count):
        prefix = f"atoll-{uuid.uuid4().hex[:6]}"
        self.switch, self.hosts = f"{prefix}-switch", {number: f"{prefix}-{number}" for number in range(1, count + 1)}
        self.frames = []

    def __enter__(self):
        with contextlib.ExitStack() as self.stack:
            for name in [self.switch, *self.hosts.values()]:
                ip("netns", "add", name)
                self.stack.callback(ip, "netns", "delete", name)
            ip("-n", self.switch, "link", "add", "bridge0", "up", "type", "bridge")
            for number, name in self.hosts.items():
                ip(
                    "-n",
                    self.switch,
                    "link",
                    "add",
                    f"port{number}",
                    "up",
                    "master",
                    "bridge0",
                    "type",
                    "veth",
                    "peer",
                    "eth0",
                    "netns",
                    name,
                )
                ip("-n", name, "address", "add", f"{self.address(number)}/24", "dev", "eth0")
                for device in ["lo", "eth0"]:
                    ip("-n", name, "link", "set", device, "up")
            with ThreadPoolExecutor(1) as pool:
                self.tap = self.stack.enter_context(pool.submit(self._open_tap).result())
            self.is_done = False
            reader = threading.Thread(target=self._capture)
            reader.start()
            self.stack.callback(reader.join)
            self.stack.callback(setattr, self, "is_done", True)
            self.stack = self.stack.pop_all()
        return self

    def __exit__(self, *exception):
        self.stack.close()

    @staticmethod
    def address(number):
        return f"10.77.0.{number}"

    def command(self, number, *arguments):
        return ["nsenter", f"--net=/run/netns/{self.hosts[number]}", *map(str, arguments)]

    def traffic(self):
        """Every frame so far. Fails if the capture has dropped one."""
        assert self.tap.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8)[4:] == bytes(4)
        return b"".join(self.frames)

    def _open_tap(self):
        namespace = os.open(f"/run/netns/{self.switch}", os.O_RDONLY)
        assert ctypes.CDLL(None, use_errno=True).setns(namespace, CLONE_NEWNET) == 0
        os.close(namespace)
        tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
        tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 256 << 20)
        tap.settimeout(0.1)
        return tap

    def _capture(self):
        while not self.is_done:
            with contextlib.suppress(TimeoutError):
                self.frames.append(self.tap.recv(1 << 17))
