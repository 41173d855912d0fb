"""The tests run against real clusters of the program that ATOLL_BINARY names."""

import os
import uuid

import pytest

from clusters import running_cluster


@pytest.fixture(scope="session", autouse=True)
def isolated_environment(tmp_path_factory):
    """Keeps the tests away from the developer's own clusters."""
    binary = os.environ.get("ATOLL_BINARY")
    assert binary, "set ATOLL_BINARY to the atoll program, or run `make test-python`"
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("ATOLL_")]:
            patch.delenv(name)
        patch.setenv("ATOLL_BINARY", os.path.abspath(binary))
        patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data-home")))
        # A test that forgets the `cluster` fixture fails instead of starting a cluster of its own.
        patch.setenv("ATOLL_CLUSTER", str(tmp_path_factory.getbasetemp() / "cluster"))
        yield


@pytest.fixture(scope="session")
def cluster(isolated_environment):
    """The SDK's default cluster: three regions without added latency. Tests share it, so none may inject faults."""
    with running_cluster(os.environ["ATOLL_CLUSTER"]) as shared:
        yield shared


@pytest.fixture
def name():
    """A name that no other test uses."""
    return f"test-{uuid.uuid4().hex[:12]}"
