"""The tests run the program that ATOLL_BINARY names with the S3 servers and clients in S3_TOOLS."""

import os
import uuid

import pytest

from bucket_nodes import Files
from deployments import Deployment
from gateways import Gateway
from machines import Machine
from servers import AWS_ISOLATION, Garage, MinIO, Proxy, tool


@pytest.fixture(scope="session", autouse=True)
def isolated_environment(tmp_path_factory):
    """Keeps the tests away from the developer's own clusters, buckets and proxies, and puts the tools on PATH."""
    binary = os.environ.get("ATOLL_BINARY")
    assert binary, "set ATOLL_BINARY to the atoll program, or run `make test-s3`"
    with pytest.MonkeyPatch.context() as patch:
        for name in list(os.environ):
            if name.startswith(("ATOLL_", "AWS", "RCLONE_")) or name.lower().endswith("_proxy"):
                patch.delenv(name)
        for name, value in AWS_ISOLATION.items():
            patch.setenv(name, value)
        patch.setenv("RCLONE_CONFIG", os.devnull)
        patch.setenv("PATH", str(tool("rclone").parent), prepend=os.pathsep)
        patch.setenv("ATOLL_BINARY", os.path.abspath(binary))
        patch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data-home")))
        yield


@pytest.fixture(scope="session")
def minio(isolated_environment, tmp_path_factory):
    """Shared. A test that injects faults starts its own: `with MinIO(directory) as server`."""
    with MinIO(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture(scope="session")
def garage(isolated_environment, tmp_path_factory):
    with Garage(tmp_path_factory.mktemp("garage")) as server:
        yield server


@pytest.fixture
def proxy(minio):
    with Proxy(minio) as running:
        yield running


@pytest.fixture
def machine():
    if os.geteuid() != 0:
        pytest.skip("a network namespace needs root")
    with Machine() as running:
        yield running


@pytest.fixture
def name():
    """A name that no other test uses."""
    return f"test-{uuid.uuid4().hex[:12]}"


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


@pytest.fixture(scope="session")
def single(isolated_environment, tmp_path_factory):
    """A shared node without a bucket. Tests use it through `files`."""
    deployment = Deployment(tmp_path_factory.mktemp("single"), 1)
    try:
        yield deployment.start()
    finally:
        deployment.kill()


@pytest.fixture
def files(single):
    """The shared node's only file system, empty. A backup covers every file system, so the test must leave no other."""
    files = Files(single)
    yield files
    left = [(kind, each["name"]) for kind in ("volume", "nfs") for each in single.json(kind, "list")["filesystems"]]
    for kind, name in left:
        single.cli(kind, "delete", name, "--yes")
    assert left == [(files.kind, files.name)]


@pytest.fixture(scope="module")
def gateway(cluster):
    return Gateway(cluster)


@pytest.fixture(params=["volume", "nfs"])
def kind(request):
    return request.param


@pytest.fixture
def bucket(gateway, kind, name):
    """An empty bucket of each kind in the shared cluster."""
    yield gateway.create(kind, name)
    gateway.cluster.cli(kind, "delete", name, "--yes", check=False)
