"""One cluster of the program that ATOLL_BINARY names, with one node in each of three regions and no added latency."""

import os
import uuid

import pytest

from clusters import running_cluster, wait_for
from http_api import API
from mounts import Faults, Filesystem

# Read when grpcio is imported. Its fork handlers are not needed, because every child process executes another program.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """Tests share it and run in turn. They inject faults only through the `faults` fixture, which clears them."""
    binary = os.environ.get("ATOLL_BINARY")
    assert binary, "set ATOLL_BINARY to the atoll program, or run `make test-mounts`"
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("ATOLL_")]:
            patch.delenv(name)
        patch.setenv("ATOLL_BINARY", os.path.abspath(binary))
        patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data-home")))
        with running_cluster(tmp_path_factory.mktemp("shared") / "cluster") as shared:
            yield shared


@pytest.fixture(scope="module")
def nodes(cluster):
    """The HTTP API of each node, by name."""
    found = {node["name"]: API(node["endpoints"]["http"], cluster.token) for node in cluster.nodes}
    yield found
    for api in found.values():
        api.http.close()


@pytest.fixture
def create(cluster, nodes, tmp_path):
    """Creates a file system of a kind, with options of `atoll KIND create`. Its mounts end with the test."""
    created = []

    def create(kind, *options):
        created.append(Filesystem(cluster, nodes, kind, f"test-{uuid.uuid4().hex[:12]}", tmp_path, options))
        return created[-1]

    yield create
    for filesystem in created:
        filesystem.close()


@pytest.fixture
def volume(create):
    return create("volume")


@pytest.fixture(params=["volume", "nfs"])
def filesystem(create, request):
    return create(request.param)


@pytest.fixture
def faults(cluster, nodes, create):
    """Depends on `create`, so that the faults are cleared before the mounts end."""
    injected = Faults(cluster)
    yield injected
    injected.clear()
    # The next test's file system is placed on the nodes that gossip reports as alive.
    wait_for(lambda: all(member["status"] == "alive" for api in nodes.values() for member in api("GET", "/members").json()["members"]))
