"""Finds the cluster as the command line does, and starts a local one if there is none."""

import fcntl
import json
import os
import re
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import TextIO

from . import _output, _program, _threads
from ._api import tls
from ._api.nodes import Node
from .exception import AuthError, InvalidError, ServiceError

_ADDRESS = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9_.-]+):(\d{1,5})")
_START_TIMEOUT_S = 120


@dataclass(frozen=True)
class Cluster:
    """How to reach a cluster. `directory` is set for a local one, and `is_list` if the user gave several endpoints."""

    nodes: tuple[Node, ...]
    token: str = field(repr=False)
    directory: str | None = None
    ca_file: str | None = None
    learned_ca: str | None = field(default=None, repr=False)
    is_list: bool = False


def find(ca_file: str | None = None) -> Cluster:
    if endpoint := os.environ.get("ATOLL_ENDPOINT"):
        return remote(endpoint, None, ca_file)
    if directory := os.environ.get("ATOLL_CLUSTER"):
        return local(Path(directory))
    if Path("atoll-data").exists():
        return local(Path("atoll-data"))
    return _user_cluster()


def is_configured() -> bool:
    """Whether `find` has a cluster and a token to try, without creating a cluster."""
    if os.environ.get("ATOLL_ENDPOINT"):
        return bool(os.environ.get("ATOLL_TOKEN") or os.environ.get("ATOLL_TOKEN_FILE"))
    return bool(os.environ.get("ATOLL_CLUSTER")) or os.path.exists("atoll-data") or os.path.exists(_data_home() / "cluster/cluster.json")


def _address(endpoint: str) -> str:
    scheme = tls.SCHEME if endpoint.startswith(tls.SCHEME) else ""
    address = endpoint.removeprefix(scheme or "http://").removesuffix("/")
    if scheme and _ADDRESS.fullmatch(f"{address}:443"):
        address += ":443"
    match = _ADDRESS.fullmatch(address)
    if match is None or not 0 < int(match[2]) < 65536:
        raise InvalidError(f"invalid endpoint {endpoint!r}: expected the HOST:PORT of a node's HTTP API, or https://HOST:PORT")
    return scheme + address


def remote(endpoint: str, token: str | None, ca_file: str | None = None) -> Cluster:
    """`endpoint` is one address, or several separated by commas."""
    addresses = list(dict.fromkeys(map(_address, re.split(", *", endpoint))))
    # An attacker who blocks the HTTPS endpoints could otherwise make the client send its token in clear text.
    if len({address.startswith(tls.SCHEME) for address in addresses}) > 1:
        raise InvalidError(
            f"invalid endpoint {endpoint!r}: the list mixes HTTPS and plain HTTP; begin every address with https://, or none"
        )
    if token is None:
        file = os.environ.get("ATOLL_TOKEN_FILE")
        token = _read_token(Path(file)) if file else os.environ.get("ATOLL_TOKEN", "")
    if not re.fullmatch(r"[!-~]+", token.strip()):
        raise AuthError(f"no valid token for {addresses[0].removeprefix(tls.SCHEME)}; set ATOLL_TOKEN or ATOLL_TOKEN_FILE")
    ca_file = ca_file or os.environ.get("ATOLL_CA_FILE")
    nodes = tuple(Node(address, None) for address in addresses)
    return Cluster(nodes, token.strip(), ca_file=os.path.abspath(ca_file) if ca_file else None, is_list=len(nodes) > 1)


def local(directory: Path) -> Cluster:
    directory = directory.absolute()
    _program.find(f"use the local cluster in {directory}")
    up = f"`{_program.command_line('up', '--detach', '--data-dir', str(directory))}`"
    if not (directory / "cluster.json").exists():
        raise ServiceError(f"there is no cluster in {directory}; create one with {up}")
    cluster = _running(directory)
    if cluster is None:
        raise ServiceError(f"the cluster in {directory} is not running; start it with {up}")
    return cluster


def _running(directory: Path) -> Cluster | None:
    """None if no node runs. The program checks this, so that the token never goes to a stopped node's port."""
    result = _program.run(f"find the nodes of {directory}", ["status", "--json", f"--data-dir={directory}"], timeout=60)
    try:
        nodes = json.loads(result.stdout)["nodes"]
    except (ValueError, KeyError):
        raise ServiceError(f"cannot find the nodes of {directory}: {_program.complaint(result.stderr)}") from None
    running = tuple(Node(node["endpoints"]["http"], node["region"]) for node in nodes if node["pid"] and "http" in node["endpoints"])
    return Cluster(running, _read_token(directory / "admin-token"), str(directory)) if running else None


def _data_home() -> Path:
    base = os.environ.get("XDG_DATA_HOME", "")
    # Unlike `Path.home`, this does not fail for a container's user who has no home.
    return Path(base if base.startswith("/") else os.path.expanduser("~/.local/share")) / "atoll"


def _user_cluster() -> Cluster:
    home = _data_home()
    if not home.is_absolute():
        raise ServiceError("cannot start a local cluster: this user has no home directory; set XDG_DATA_HOME or ATOLL_ENDPOINT")
    directory = home / "cluster"
    purpose = "start a local cluster, and neither ATOLL_ENDPOINT nor ATOLL_CLUSTER names another"
    _program.find(purpose)
    try:
        home.mkdir(parents=True, exist_ok=True)
        lock = open(home / "start.lock", "w")  # noqa: SIM115
    except OSError as error:
        raise ServiceError(f"cannot start a local cluster in {home}: {error.strerror}; set XDG_DATA_HOME to a writable directory") from None
    with lock:
        _acquire(lock)
        if (directory / "cluster.json").exists() and (cluster := _running(directory)):
            return cluster
        result = _program.run(purpose, ["up", "--detach", f"--data-dir={directory}"], timeout=_START_TIMEOUT_S)
        if result.returncode != 0:
            raise ServiceError(f"cannot start a local cluster in {directory}: {_program.complaint(result.stderr)}")
    down = _program.command_line("down", "--data-dir", str(directory))
    _output.notice(f"started a local cluster, which keeps running; stop it with `{down}`")
    return local(directory)


def _acquire(lock: TextIO) -> None:
    """Programs that start at the same moment must not each start a cluster."""
    deadline = time.monotonic() + _START_TIMEOUT_S
    while True:
        try:
            return fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if time.monotonic() > deadline:
                raise ServiceError(f"another program has held {lock.name} for {_START_TIMEOUT_S} s while starting the cluster") from None
            _threads.sleep(0.05)


def _read_token(file: Path) -> str:
    try:
        return file.read_text(errors="replace").strip().partition("\n")[0].strip()
    except OSError as error:
        raise AuthError(f"cannot read the token file {file}: {error.strerror}") from None
