"""The charts and the image on a real Kubernetes. `make test-kubernetes` sets the variables that these fixtures read."""

import fcntl
import os
import tempfile
import uuid
from pathlib import Path

import pytest

import deb
import program
import tree
from kube import ROOT, directory, on_machine, run, wait_for
from releases import IMAGE, NEXT_IMAGE, Driver, Nodes
from workloads import Workloads

SCRIPTS = Path(__file__).with_name("cluster")


def load_image(scratch):
    """Builds the Dockerfile with the output of `make dist` in ATOLL_DIST, or else with a package of ATOLL_BINARY."""
    if packages := os.environ.get("ATOLL_DIST"):
        run("cp", "-r", packages, scratch / "dist")
    else:
        (scratch / "dist").mkdir()
        # This package is never distributed, so it needs no licences from the build's checkouts.
        tree.write(scratch / "checkouts/none/LICENSE", "For tests only.")
        binary = Path(os.environ["ATOLL_BINARY"]).resolve()
        build = tree.Build(binary, program.version(binary), scratch / "checkouts")
        deb.build(build, scratch / "deb", scratch / "dist", maintainer="Tests <tests@atoll.invalid>", level=0)
    run(SCRIPTS / "image.sh", directory(), f"atoll:{IMAGE['tag']}", ROOT / "deploy/container/Dockerfile", scratch)
    on_machine("ctr", "images", "tag", *(f"{image['repository']}:{image['tag']}" for image in [IMAGE, NEXT_IMAGE]))


@pytest.fixture(scope="session", autouse=True)
def kubernetes():
    assert "KUBERNETES_DIRECTORY" in os.environ, "run these tests with `make test-kubernetes`"
    directory().mkdir(parents=True, exist_ok=True)
    with (directory() / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            pytest.exit(f"another run is using {directory()}; wait for it")
        # A killed run leaves its cluster behind.
        run(SCRIPTS / "down.sh", directory())
        try:
            run(SCRIPTS / "up.sh", directory(), timeout=1500)
            with tempfile.TemporaryDirectory() as scratch:
                load_image(Path(scratch))
            yield
        finally:
            run(SCRIPTS / "down.sh", directory())


@pytest.fixture(scope="session")
def nodes(tmp_path_factory):
    return Nodes("storage", tmp_path_factory.mktemp("nodes"))


@pytest.fixture(scope="session")
def driver(nodes):
    return Driver(nodes)


@pytest.fixture
def apps(nodes, driver):
    """A namespace whose Secret `atoll` may write. Afterwards its pods must go away, and leave no mount."""
    apps = Workloads(f"apps-{uuid.uuid4().hex[:8]}")
    apps.add_token("atoll", nodes.token(apps.name, "--write"))
    yield apps
    uids = [pod["metadata"]["uid"] for pod in apps.get("pods")["items"]]
    apps.kubectl("delete", "deployments,statefulsets,jobs,pods", "--all", "--timeout=300s")
    wait_for(lambda: not any(uid in on_machine("cat", "/proc/mounts").stdout for uid in uids))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport():
    """Adds the cluster's state to a failure."""
    report = yield
    if report.failed and "KUBERNETES_DIRECTORY" in os.environ and (directory() / "enter").exists():
        for query in [
            "get pods --all-namespaces",
            "events --all-namespaces --types=Warning",
            "logs --namespace=atoll-csi --selector=app.kubernetes.io/name=atoll-csi --tail=20",
        ]:
            lines = on_machine("kubectl", *query.split(), check=False).stdout.splitlines()
            report.sections.append((f"kubectl {query}", "\n".join(lines[-40:])))
    return report
