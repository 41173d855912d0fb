"""The connection to a cluster."""

import copy
import dataclasses
import math
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from . import _discovery, _fork, _names, _unsupported
from ._aio import Blocking
from ._api import tls
from ._api.nodes import Nodes
from ._api.transport import Transport
from .exception import InvalidError, ServiceError

_CHILD_ENDPOINTS_MAX = 16
_default_lock = _fork.lock()


class Client:
    """A cluster, a token, and the defaults for region and environment. Nothing is contacted until first use.

    `endpoint` is the address of a node, or several separated by commas, of which the first that is ready is used.
    Without `endpoint` or `data_dir`, the cluster is found as the command line finds it. `region` is where requests go first.
    `environment` and `workspace` default to ATOLL_ENVIRONMENT and ATOLL_WORKSPACE, and `region` to ATOLL_REGION. A call that no node
    can serve is retried for `retry_for` seconds. For an `https://` endpoint, `ca_file` (default ATOLL_CA_FILE) holds
    certificate authorities to trust in addition to the system's.
    """

    _default: ClassVar["Client | None"] = None

    def __init__(
        self,
        endpoint: str | None = None,
        token: str | None = None,
        *,
        data_dir: _names.PathLike | None = None,
        region: str | None = None,
        environment: str | None = None,
        workspace: str | None = None,
        retry_for: float = 30,
        ca_file: _names.PathLike | None = None,
    ) -> None:
        if endpoint is not None and data_dir is not None:
            raise InvalidError("endpoint and data_dir name two clusters; pass one of them")
        if token is not None and endpoint is None:
            raise InvalidError("token needs an endpoint")
        if not isinstance(retry_for, (int, float)) or not 0 <= retry_for < math.inf:
            raise InvalidError(f"invalid retry_for {retry_for!r}: expected a finite number of seconds, 0 or more")
        self._ca_file = None if ca_file is None else os.path.abspath(ca_file)
        self._found = None if endpoint is None else _discovery.remote(endpoint, token, self._ca_file)
        self._directory = None if data_dir is None else Path(data_dir).absolute()
        self._region = region or os.environ.get("ATOLL_REGION") or None
        self._environment = _names.check_environment(environment)
        self._workspace = None if workspace is None else _names.check_workspace(workspace)
        self._retry_for = retry_for
        self._lock = _fork.lock()
        self._connection: Transport | None = None

    @Blocking
    @staticmethod
    def from_env() -> "Client":
        """The client that calls use when they are given none."""
        with _default_lock.get():
            if Client._default is None:
                Client._default = Client()
            return Client._default

    @property
    def regions(self) -> list[str]:
        """The cluster's regions, in the order in which their nodes joined."""
        return list(dict.fromkeys(member.region for member in self._transport.members()))

    if not TYPE_CHECKING:
        from_credentials = _unsupported.placeholder("Client.from_credentials()", "client")

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, "_found": self._learned(), "_connection": None}

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        # In a worker, requests to the worker's own cluster start from the worker's region.
        default = Client._default
        if self._region is None and default and default._found and self._found and default._found.token == self._found.token:
            self._region = default._region

    def _learned(self) -> _discovery.Cluster | None:
        """The cluster with every node known by now, so that a copy of this client can fail over from its first request."""
        if self._found is None or self._connection is None:
            return self._found
        return dataclasses.replace(self._found, nodes=self._connection.nodes.known(), learned_ca=self._connection.nodes.authorities)

    def _has_cluster(self) -> bool:
        return self._found is not None or self._directory is not None or _discovery.is_configured()

    @property
    def _cluster(self) -> _discovery.Cluster:
        with self._lock.get():
            if self._found is None:
                self._found = _discovery.find(self._ca_file) if self._directory is None else _discovery.local(self._directory)
            return self._found

    @property
    def _transport(self) -> Transport:
        cluster = self._cluster
        with self._lock.get():
            if self._connection is None:
                nodes = Nodes(cluster.nodes, self._region, cluster.learned_ca)
                self._connection = Transport(nodes, cluster.token, self._retry_for, cluster.ca_file)
            return self._connection

    def _resolve_environment(self, name: str | None) -> str:
        """The environment as the API takes it: NAME or WORKSPACE/NAME."""
        name = _names.check_environment(name or self._environment or os.environ.get("ATOLL_ENVIRONMENT")) or "main"
        workspace = _names.check_workspace(self._workspace or os.environ.get("ATOLL_WORKSPACE") or "default")
        return name if "/" in name or workspace == "default" else f"{workspace}/{name}"

    def _in_environment(self, environment: str | None) -> "Client":
        if environment is None:
            return self
        other = copy.copy(self)
        other._environment, other._connection = self._resolve_environment(environment), self._connection
        return other

    def _for_child(self, region: str | None, environment: str) -> "Client":
        """A copy for another process. It knows every node, so it can fail over from its first request."""
        cluster = self._cluster
        child = Client(region=region or self._region, environment=environment, workspace="default", retry_for=self._retry_for)
        child._found = dataclasses.replace(cluster, nodes=self._transport.nodes.known(), learned_ca=self._transport.nodes.authorities)
        return child

    def _child_variables(self, region: str | None) -> dict[str, str]:
        """The environment variables with which the `atoll` program reaches this cluster from `region`."""
        cluster = self._cluster
        replaced = ("ATOLL_ENDPOINT", "ATOLL_TOKEN", "ATOLL_TOKEN_FILE", "ATOLL_CLUSTER", "ATOLL_WORKSPACE")
        variables = {name: value for name, value in os.environ.items() if name not in replaced}
        if cluster.directory is not None:
            return {**variables, "ATOLL_CLUSTER": cluster.directory}
        if cluster.ca_file is not None:
            variables["ATOLL_CA_FILE"] = cluster.ca_file
        addresses = [member.address for member in self._transport.members() if member.is_alive and member.region == region]
        if region is not None and not addresses:
            raise ServiceError(f"no node of {region} is running; see `atoll status`")
        endpoint = addresses[0] if addresses else self._transport.nodes.best()
        if cluster.is_list:
            others = addresses or [node.address for node in self._transport.nodes.known()]
            alike = [other for other in others if other.startswith(tls.SCHEME) == endpoint.startswith(tls.SCHEME)]
            endpoint = ",".join(list(dict.fromkeys([endpoint, *alike]))[:_CHILD_ENDPOINTS_MAX])
        if cluster.ca_file is None and (learned := self._transport.nodes.authorities):
            variables["ATOLL_CA_FILE"] = tls.temporary_file(learned).name
        return {**variables, "ATOLL_ENDPOINT": endpoint, "ATOLL_TOKEN": cluster.token}
