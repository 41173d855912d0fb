"""Waits for the server of a `web_server` function. Workers share this machine's network, so it must listen on loopback."""

import ipaddress
import struct
import time
from collections.abc import Callable
from pathlib import Path

from ..exception import ExecutionError

_TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
_LISTEN = "0A"


def check_free(port: int) -> None:
    """Otherwise the endpoint's requests would go to an unrelated server."""
    if _listeners(port):
        raise ExecutionError(f"cannot start a server on port {port}: it is in use on this machine; pass another to @web_server()")


def await_listener(port: int, timeout: float, sleep: Callable[[float], object]) -> str:
    """Returns the server's address."""
    deadline = time.monotonic() + timeout
    while not (addresses := _listeners(port)):
        if time.monotonic() > deadline:
            raise ExecutionError(f"no server listens on port {port} after {timeout:g} s; check its port, or raise startup_timeout")
        sleep(0.05)
    if exposed := [address for address in addresses if not address.is_loopback]:
        raise ExecutionError(f"the server on port {port} listens on {exposed[0]}, which other machines can reach; bind it to 127.0.0.1")
    return str(addresses[0])


def _listeners(port: int) -> list[ipaddress.IPv4Address | ipaddress.IPv6Address]:
    found = []
    for row in (line.split() for table in _TABLES if table.exists() for line in table.read_text().splitlines()[1:]):
        host, _, number = row[1].partition(":")
        if row[3] == _LISTEN and int(number, 16) == port:
            # The kernel prints 32-bit words in host byte order.
            address = ipaddress.ip_address(b"".join(struct.pack("=I", int(host[at : at + 8], 16)) for at in range(0, len(host), 8)))
            found.append(getattr(address, "ipv4_mapped", None) or address)
    return found
