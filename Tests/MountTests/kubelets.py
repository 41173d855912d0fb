"""The kubelet's side of the CSI driver: its two processes, the volumes of pods, and a load balancer in place of a Service."""

import contextlib
import os
import select
import shutil
import signal
import socket
import socketserver
import subprocess
import tempfile
import threading
import uuid
from pathlib import Path

import grpc
import pytest

from clusters import wait_for
from csi_client import MULTI_NODE_MULTI_WRITER, Client, entries
from mounts import run

PUBLISH = "/csi.v1.Node/NodePublishVolume"
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
# As in a container, only mounts in the pods' directory reach the host, and /run/atoll does not survive a restart.
MOUNTER_CONTAINER = """
set -e
mkdir -p /run/atoll
for path in /run/atoll .; do mount --make-private "$(findmnt --first-only --noheadings --output TARGET --target "$path")"; done
mount -t tmpfs none /run/atoll
exec "$@"
"""


@contextlib.contextmanager
def fails(code, *words):
    """The call must fail with this status, or any if it is None, and with a message of one line that contains `words`."""
    with pytest.raises(grpc.RpcError) as raised:
        yield raised
    status, message = raised.value.code().name, raised.value.details()
    assert code in (None, status), f"{status} instead of {code}: {message}"
    assert message.splitlines() == [message], message
    assert all(word in message for word in words), f"{words} not in: {message}"


def is_listening(path):
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


class Daemon:
    def __init__(self, directory, name, *command):
        self.socket, self.log = directory / f"{name}.sock", directory / f"{name}.log"
        self.command, self.process = [*command, "--socket", self.socket], None

    def start(self):
        directory = self.socket.parent
        with self.log.open("a") as log:
            options = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "env": {"PATH": PATH, "HOME": str(directory)}}
            self.process = subprocess.Popen(self.command, cwd=directory, **options)
        wait_for(lambda: is_listening(self.socket) or self.process.poll() is not None)
        assert self.process.poll() is None, self.log.read_text()

    def children(self):
        found = set()
        for path in Path("/proc").glob("[0-9]*/stat"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if int(path.read_bytes().rpartition(b")")[2].split()[1]) == self.process.pid:
                    found.add(int(path.parent.name))
        return found

    def stop(self):
        self.process.terminate()
        return self.process.wait(timeout=120)

    def kill(self):
        """Kills the children too, as the end of a container does."""
        if self.process and self.process.poll() is None:
            self.process.send_signal(signal.SIGSTOP)
            for child in self.children():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(child, signal.SIGKILL)
            self.process.kill()
            self.process.wait()


class Kubelet:
    def __init__(self, cluster, endpoint, *options, mounter_options=()):
        # A socket's path must be short, and other users must be able to reach the targets.
        self.directory = directory = Path(tempfile.mkdtemp(prefix="atoll-csi-", dir="/tmp"))
        directory.chmod(0o755)
        self.cluster, self.volumes = cluster, []
        self.pods, self.state, self.cache = directory / "pods", directory / "state", directory / "cache"
        container = ["unshare", "--mount", "--propagation", "unchanged", "sh", "-c", MOUNTER_CONTAINER, "sh"]
        storage = ["--state-dir", self.state, "--cache-dir", self.cache, "--cache-size", "64MiB"]
        self.mounter = Daemon(directory, "mounter", *container, cluster.program, "csi", "mounter", *storage, *mounter_options)
        arguments = ["--mounter-socket", self.mounter.socket, "--node-id", "machine-1", "--endpoint", f"http://{endpoint}", *options]
        self.driver = Daemon(directory, "driver", cluster.program, "csi", *arguments)
        self.call = Client(self.driver.socket)

    def __enter__(self):
        self.pods.mkdir()
        run("mount", "--bind", "--make-shared", self.pods, self.pods)
        try:
            self.mounter.start()
            self.driver.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *error):
        for daemon in (self.driver, self.mounter):
            daemon.kill()
        print(self.logs())
        run("umount", "--lazy", self.pods)
        shutil.rmtree(self.directory)

    def logs(self):
        return "".join(path.read_text() for path in self.directory.glob("*.log"))

    def volume(self, name, **options):
        self.volumes.append(PodVolume(self, name, **options))
        return self.volumes[-1]

    def publish(self, name, **options):
        volume = self.volume(name, **options)
        volume.publish()
        return volume

    def unpublish_all(self):
        while self.volumes:
            self.volumes.pop().unpublish()


class PodVolume:
    """A volume of a new pod. All pods use one volume id, as those of a claim do."""

    def __init__(self, kubelet, name, *, token=None, group="", flags=(), access=MULTI_NODE_MULTI_WRITER, readonly=False, **attributes):
        self.kubelet, uid = kubelet, str(uuid.uuid4())
        self.path = kubelet.pods / uid / "volumes/kubernetes.io~csi/data/mount"
        self.path.parent.mkdir(parents=True)
        pod = {"pod.name": "job", "pod.namespace": "default", "pod.uid": uid, "serviceAccount.name": "default", "ephemeral": "false"}
        self.attributes = {"name": name, **attributes, **{f"csi.storage.k8s.io/{key}": value for key, value in pod.items()}}
        self.request = {
            "volume_id": "data",
            "target_path": str(self.path),
            "volume_capability": {"mount": {"mount_flags": flags, "volume_mount_group": str(group)}, "access_mode": {"mode": access}},
            "readonly": readonly,
            "secrets": entries({"token": kubelet.cluster.token if token is None else token}),
            "volume_context": entries(self.attributes),
        }

    def publish(self, **changes):
        self.kubelet.call("NodePublishVolume", **{**self.request, **changes})

    def unpublish(self):
        self.kubelet.call("NodeUnpublishVolume", volume_id="data", target_path=str(self.path))
        assert os.listdir(self.path.parent) == []

    def statistics(self):
        return self.kubelet.call("NodeGetVolumeStats", volume_id="data", volume_path=str(self.path))

    def shell(self, script, *, user, group):
        """Runs a script in the volume without a token. `$ATOLL` is an open descriptor, as the program's directory may be private."""
        with open(self.kubelet.cluster.program, "rb") as program:
            variables = {"PATH": PATH, "HOME": "/nonexistent", "ATOLL": f"/proc/self/fd/{program.fileno()}"}
            command = ["setpriv", f"--reuid={user}", f"--regid={user}", f"--groups={group}", "sh", "-ec", f'cd "$0"; {script}', self.path]
            return subprocess.run(command, env=variables, pass_fds=[program.fileno()], capture_output=True, text=True, timeout=120)


class Balancer(socketserver.ThreadingTCPServer):
    """Relays each new TCP connection to `backend`, or closes it if that is None."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, backend):
        super().__init__(("127.0.0.1", 0), _Relay)
        self.address, self.backend = f"127.0.0.1:{self.server_address[1]}", backend
        self.flowing, self.used = threading.Event(), threading.Event()
        self.flowing.set()

    @contextlib.contextmanager
    def stalled(self):
        """Delays all traffic. Yields an event that is set once some is waiting."""
        self.flowing.clear()
        self.used.clear()
        try:
            yield self.used
        finally:
            self.flowing.set()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *error):
        self.shutdown()
        self.server_close()


class _Relay(socketserver.BaseRequestHandler):
    def handle(self):
        if not (backend := self.server.backend):
            return
        with contextlib.suppress(OSError), socket.create_connection(tuple(backend.rsplit(":", 1))) as upstream:
            peers = {self.request: upstream, upstream: self.request}
            for peer in peers:
                peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    if not (content := source.recv(1 << 16)):
                        return
                    self.server.used.set()
                    self.server.flowing.wait()
                    peers[source].sendall(content)
