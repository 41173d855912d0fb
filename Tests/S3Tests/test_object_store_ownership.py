"""A node that starts on the wrong data directory must leave its bucket alone (docs/reference/recovery.md)."""

import contextlib
import os
import re
import shutil
import signal

import pytest

from bucket_nodes import MIB, Files, attach, content_files, restart, restart_cold, wait_for_uploads
from clusters import wait_for
from deployments import Deployment
from servers import Proxy

CAUSES = {
    "empty": ["belongs to another data directory", "data disk is mounted"],
    "copy": ["the data directory is an old copy", "start the node on its current directory"],
    "snapshot": ["the data directory is an old copy", "start the node on its current directory"],
}


class Owner:
    """A stopped node whose content is only in its bucket, and three wrong directories.

    `empty` is a mount point without its disk. `copy` was taken while the node was stopped, and `snapshot` while it ran.
    Both know /old, but not /new.
    """

    def __init__(self, deployment, server, proxy):
        self.deployment, self.server, self.proxy = deployment, server, proxy
        [self.node] = deployment.nodes
        self.data, self.wrong = self.node.directory / "data", deployment.directory / "wrong"
        self.bucket = attach(self.node, server, endpoint=proxy.endpoint)
        (self.wrong / "empty").mkdir(0o700, parents=True)
        self.files = Files(deployment.start())
        self.files.put("/old", MIB)
        wait_for_uploads(self.node)
        self.stop()
        shutil.copytree(self.data, self.wrong / "copy")
        restart(self.node)
        self.node.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.node.process.pid, os.WUNTRACED)
        shutil.copytree(self.data, self.wrong / "snapshot")
        self.node.process.send_signal(signal.SIGCONT)
        self.files.put("/new", 3 * MIB)
        wait_for_uploads(self.node)
        self.stop()
        for path in content_files(self.node):
            path.unlink()

    def stop(self):
        self.node.process.terminate()
        assert self.node.process.wait(60) == 0, self.node.log

    def listing(self):
        return self.server.objects(self.bucket)

    @contextlib.contextmanager
    def directory(self, mistake):
        """Puts a wrong directory in place of the right one. Garbage is collected at once meanwhile."""
        right, limits = self.data.with_name("right"), self.node.config["limits"]
        self.data.rename(right)
        shutil.copytree(self.wrong / mistake, self.data)
        self.node.config["limits"] = limits | {"garbage_grace_s": 1, "upkeep_interval_s": 1}
        try:
            yield
        finally:
            self.node.kill()
            shutil.rmtree(self.data)
            right.rename(self.data)
            self.node.config["limits"] = limits

    def start_with_new_log(self):
        (self.node.directory / "log").unlink()
        self.node.start()

    def refusal(self, mistake):
        """Waits for the node to exit. Returns the object that it names."""
        assert self.node.process.wait(30) > 0, self.node.log
        for text in [*CAUSES[mistake], f"s3://{self.bucket}/packs/{self.deployment.id}/node-1/"]:
            assert text in self.node.log
        named = re.search(r"has written (\S+)", self.node.log)[1]
        assert any(key.endswith(f"/{named}") for key in self.listing())
        return named

    def verify(self):
        restart(self.node)
        self.files.verify()
        self.stop()
        for path in content_files(self.node):
            path.unlink()


@contextlib.contextmanager
def new_owner(directory, server):
    deployment = Deployment(directory, 1)
    with Proxy(server) as proxy:
        try:
            yield Owner(deployment, server, proxy)
        finally:
            deployment.kill()


@pytest.fixture(scope="module")
def owner(minio, tmp_path_factory):
    with new_owner(tmp_path_factory.mktemp("owner"), minio) as shared:
        yield shared


@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("markers", ["markers", "no-markers"])
def test_wrong_directories_are_refused(owner, minio, markers):
    if markers == "no-markers":
        # As a version before the markers left the prefix.
        for key in owner.listing().keys() - minio.packs(owner.bucket).keys():
            minio.client.delete_object(Bucket=owner.bucket, Key=key)
    before = owner.listing()
    for mistake in CAUSES:
        with owner.directory(mistake):
            # A service manager starts it again, on what the first attempt has left.
            for _ in range(2):
                owner.start_with_new_log()
                assert owner.refusal(mistake).endswith(".pack") == (markers == "no-markers")
        assert owner.listing() == before
    owner.verify()
    assert owner.listing().keys() > minio.packs(owner.bucket).keys()


@pytest.mark.parametrize("fault", ["throttling", "hanging"])
@pytest.mark.parametrize("mistake", ["empty", "copy"])
@pytest.mark.long
def test_node_that_starts_without_its_bucket_stops_when_it_returns(owner, mistake, fault):
    before, proxy = owner.listing(), owner.proxy
    with owner.directory(mistake):
        proxy.requests.clear()
        proxy.released.clear()
        setattr(proxy, "throttle" if fault == "throttling" else "stall", lambda method, path: True)
        try:
            owner.start_with_new_log()
            wait_for(owner.node.is_ready)
            # The node now has a pack that it wants to upload.
            Files(owner.deployment, "nfs").put("/stray", 3 * MIB)
        finally:
            proxy.throttle = proxy.stall = lambda method, path: False
            proxy.release()
        owner.refusal(mistake)
    assert {request.method for request in proxy.requests} == {"GET"}
    assert owner.listing() == before
    owner.verify()


@pytest.mark.long
@pytest.mark.parametrize("mistake", ["copy", "empty"])
def test_take_over_gives_the_prefix_to_one_directory(minio, tmp_path, mistake):
    with new_owner(tmp_path, minio) as owner:
        node, files, before = owner.node, owner.files, owner.listing()
        with owner.directory(mistake):
            node.config["object_store"]["take_over"] = "yes"
            owner.start_with_new_log()
            node.config["object_store"]["take_over"] = owner.refusal(mistake)
            assert owner.listing() == before

            restart(node)
            if mistake == "copy":
                assert files.get("/new", check=False).returncode != 0
                del files.digests["/new"]
            else:
                files = Files(owner.deployment)
            needed = len(files.digests) * MIB
            wait_for(lambda: owner.deployment.cli("gc") and sum(minio.packs(owner.bucket).values()) < needed + MIB // 2, timeout=120)
            files.put("/after", MIB)
            setting = node.config["object_store"].pop("take_over")
            restart_cold(node)
            files.verify()

        # The former directory is now the wrong one, even if the setting is left in the file.
        node.config["object_store"]["take_over"] = setting
        taken = owner.listing()
        owner.start_with_new_log()
        owner.refusal(mistake)
        assert owner.listing() == taken
