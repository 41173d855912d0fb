"""The tests run against real clusters of the program that ATOLL_BINARY names."""

import os
import uuid

import pytest

import atoll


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


def make_default(cluster, patch):
    patch.setenv("ATOLL_CLUSTER", str(cluster.directory))
    patch.setattr(atoll.Client, "_default", None)


@pytest.fixture(scope="module")
def cluster(cluster):
    """Makes the module's shared cluster the SDK's default."""
    with pytest.MonkeyPatch.context() as patch:
        make_default(cluster, patch)
        yield cluster


@pytest.fixture
def regional(cluster, three_regions, monkeypatch):
    """Makes three regions the default for one test of a `one_node` module. It must be the test's first argument."""
    make_default(three_regions, monkeypatch)
    return three_regions


@pytest.fixture
def name():
    """A name that no other test uses."""
    return f"test-{uuid.uuid4().hex[:12]}"
