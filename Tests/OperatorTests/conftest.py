"""The tests run the program that ATOLL_BINARY names, set up as an operator would."""

import os
import socket

import pytest

from deployments import Deployment

# Read when grpcio is imported. Its fork handlers are not needed, because every child process executes another program.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"


@pytest.fixture(scope="session", autouse=True)
def isolated_environment(tmp_path_factory):
    """Keeps the tests away from the developer's own clusters."""
    binary = os.environ.get("ATOLL_BINARY")
    assert binary, "set ATOLL_BINARY to the atoll program, or run `make test-operator`"
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("ATOLL_")]:
            patch.delenv(name)
        patch.setenv("ATOLL_BINARY", os.path.abspath(binary))
        patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data-home")))
        yield


@pytest.fixture
def deploy(tmp_path_factory):
    """Creates deployments, not yet started, and kills their nodes after the test."""
    created = []

    def create(nodes=1, **options):
        created.append(Deployment(tmp_path_factory.mktemp("deployment"), nodes, **options))
        return created[-1]

    yield create
    for deployment in created:
        deployment.kill()


@pytest.fixture
def dead():
    """An address that refuses connections, and one that accepts them and never answers."""
    with socket.socket() as refusing, socket.create_server(("127.0.0.1", 0)) as hanging:
        refusing.bind(("127.0.0.1", 0))
        yield [f"127.0.0.1:{each.getsockname()[1]}" for each in (refusing, hanging)]
