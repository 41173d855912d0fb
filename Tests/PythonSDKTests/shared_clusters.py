"""A pytest plugin with the clusters that a suite's tests share. They have no added latency, and no test may inject faults into them."""

import pytest

from clusters import REGIONS, running_cluster
from tiers import LONG


def pytest_configure(config):
    config.addinivalue_line("markers", "one_node: the module does not depend on replication, so its quick tier runs on one node")


@pytest.fixture(scope="session")
def three_regions(isolated_environment, tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("shared") / "cluster") as shared:
        yield shared


@pytest.fixture(scope="session")
def single_node(isolated_environment, tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("single") / "cluster", regions=REGIONS[:1]) as shared:
        yield shared


@pytest.fixture(scope="module")
def cluster(request):
    """Three regions, or one node in the quick tier of a module that is marked `one_node`."""
    return request.getfixturevalue("single_node" if request.node.get_closest_marker("one_node") and not LONG else "three_regions")
