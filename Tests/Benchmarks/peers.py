"""The systems that Atoll is measured beside. Their addresses are fixed, because each part has its own network namespace."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from harness import Failure, log, run, wait_until

#: GlusterFS and MooseFS refuse servers on 127.0.0.1, so bench.py gives the loopback interface this address too.
ADDRESS = "10.77.0.1"
MINIO, MINIO_KEY = "http://127.0.0.1:9000", "benchmark"


class Servers(contextlib.ExitStack):
    """The processes of one peer, which are killed at the end of a `with` block. They work and log in `directory`."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory
        self._processes: dict[Path, subprocess.Popen[bytes]] = {}
        self.push(self._show_logs)

    def _show_logs(self, failure: type[BaseException] | None, *_: object) -> None:
        for output, process in self._processes.items() if failure else ():
            log(f"log of {process.args!r}:\n{output.read_text(errors='replace')[-1500:]}")

    def folder(self, name: str) -> Path:
        (self.directory / name).mkdir(exist_ok=True)
        return self.directory / name

    def file(self, name: str, text: str) -> Path:
        (self.directory / name).write_text(text)
        return self.directory / name

    def start(self, *command: str | Path, **variables: str) -> None:
        output = self.directory / f"{len(self._processes)}.log"
        with output.open("w") as file:
            process = subprocess.Popen(
                command, cwd=self.directory, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=file, stderr=file
            )
        self._processes[output] = self.enter_context(process)
        self.callback(process.kill)

    def wait(self, condition: Callable[[], object], expected: str) -> None:
        def is_met() -> object:
            for process in self._processes.values():
                if process.poll() is not None:
                    raise Failure(f"{process.args!r} exited with {process.returncode}")
            return condition()

        wait_until(is_met, expected)

    def mount(self, *command: str | Path) -> Path:
        """Starts a FUSE client that mounts the folder `mount`."""
        point = self.folder("mount")
        self.start(*command)
        self.callback(run, "umount", "--lazy", "--no-canonicalize", "--internal-only", point, check=False)
        self.wait(point.is_mount, f"the mount of {command[0]}")
        return point


def fetch(url: str, data: bytes | None = None, method: str | None = None) -> bytes | None:
    """The reply, or None while the server is not ready."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, method=method), timeout=5) as response:
            return bytes(response.read())
    except OSError:
        return None


def glusterfs(servers: Servers) -> Path:
    for directory in ("/run", "/var/lib/glusterd", "/var/log/glusterfs"):
        run("mount", "--types", "tmpfs", "none", directory)
        servers.callback(run, "umount", "--lazy", directory)
    # The bricks are daemons. They end with this PID namespace.
    servers.start("unshare", "--pid", "--fork", "--mount-proc", "--kill-child", "glusterd", "--no-daemon")
    gluster = ["gluster", "--mode=script"]
    servers.wait(lambda: "Connected" in run(*gluster, "pool", "list", check=False), "glusterd")
    run(*gluster, "volume", "create", "bench", "replica", "3", *(f"{ADDRESS}:{servers.folder(f'brick{n}')}" for n in range(3)), "force")
    run(*gluster, "volume", "start", "bench")
    servers.wait(lambda: len(re.findall(r"Online +: Y", run(*gluster, "volume", "status", "bench", "detail"))) == 3, "three bricks")
    return servers.mount("glusterfs", "--no-daemon", "--volfile-server", ADDRESS, "--volfile-id", "bench", servers.folder("mount"))


def moosefs(servers: Servers) -> Path:
    def start(program: str, name: str, **settings: object) -> None:
        settings |= {"WORKING_USER": "root", "WORKING_GROUP": "root", "DATA_PATH": servers.folder(name), "NICE_LEVEL": 0}
        servers.start(program, "-f", "-c", servers.file(f"{name}.cfg", "".join(f"{key} = {value}\n" for key, value in settings.items())))

    (servers.folder("master") / "metadata.mfs").write_text("MFSM NEW")
    start("mfsmaster", "master", EXPORTS_FILENAME=servers.file("exports", "* / rw,alldirs,admin,maproot=0:0\n"))
    servers.wait(lambda: run("ss", "--no-header", "--listening", "--tcp", "sport", "9421"), "mfsmaster")
    for n in range(3):
        disks = servers.file(f"disks{n}", f"{servers.folder(f'disk{n}')}\n")
        start("mfschunkserver", f"server{n}", HDD_CONF_FILENAME=disks, MASTER_HOST=ADDRESS, CSSERV_LISTEN_PORT=9430 + n)
    point = servers.mount("mfsmount", servers.folder("mount"), "-f", "-H", ADDRESS, "-o", "mfsnice=0")
    run("mfssetgoal", "3", point)

    def has_three_copies() -> bool:
        (point / "probe").unlink(missing_ok=True)
        (point / "probe").write_text("probe")
        return "copy 3:" in run("mfsfileinfo", point / "probe")

    servers.wait(has_three_copies, "three chunk servers")
    return point


def seaweedfs(servers: Servers) -> Path:
    host, master = "-ip=127.0.0.1", "-master=127.0.0.1:9333"
    servers.start("weed", "master", host, f"-mdir={servers.folder('master')}", "-defaultReplication=002", "-volumeSizeLimitMB=1024")
    for n in range(3):
        servers.start("weed", "volume", host, master, f"-port={8081 + n}", f"-dir={servers.folder(f'volume{n}')}", "-max=20")
    servers.start("weed", "filer", host, master, f"-defaultStoreDir={servers.folder('filer')}", "-defaultReplicaPlacement=002")
    servers.wait(lambda: b'"fid"' in (fetch("http://127.0.0.1:9333/dir/assign") or b""), "three volume servers")
    servers.wait(lambda: fetch("http://127.0.0.1:8888/probe", b"probe", "PUT"), "the filer of SeaweedFS")
    folders = [f"-dir={servers.folder('mount')}", f"-cacheDir={servers.folder('cache')}"]
    return servers.mount("weed", "mount", "-filer=127.0.0.1:8888", "-replication=002", *folders)


def minio(servers: Servers) -> str:
    keys = {"MINIO_ROOT_USER": MINIO_KEY, "MINIO_ROOT_PASSWORD": MINIO_KEY}
    command = ["minio", "server", "--address", MINIO.removeprefix("http://"), "--certs-dir", "certificates", "objects"]
    servers.start(*command, **keys, MINIO_BROWSER="off", MINIO_UPDATE="off")
    servers.wait(lambda: fetch(f"{MINIO}/minio/health/cluster") is not None, "MinIO")
    return MINIO


def juicefs(servers: Servers) -> Path:
    metadata = "redis://127.0.0.1/1"
    servers.start("redis-server", "--bind", "127.0.0.1", "--appendonly", "yes")
    storage = ["--storage", "minio", "--bucket", f"{minio(servers)}/bench", "--access-key", MINIO_KEY, "--secret-key", MINIO_KEY]
    run("juicefs", "format", *storage, "--trash-days", "0", metadata, "bench")
    return servers.mount("juicefs", "mount", "--no-usage-report", "--cache-dir", servers.folder("cache"), metadata, servers.folder("mount"))


def etcd(servers: Servers) -> str:
    """Starts three members, and returns the leader's address."""
    members = {f"member{n}": (f"http://127.0.0.1:{2380 + 10 * n}", f"http://127.0.0.1:{2379 + 10 * n}") for n in range(3)}
    cluster = ",".join(f"{name}={peer}" for name, (peer, _) in members.items())
    for name, (peer, client) in members.items():
        urls = [f"--{option}-peer-urls={peer}" for option in ("listen", "initial-advertise")]
        urls += [f"--{option}-client-urls={client}" for option in ("listen", "advertise")]
        servers.start("etcd", "--name", name, "--initial-cluster", cluster, *urls)

    def leaders() -> Iterator[str]:
        for _, client in members.values():
            status = json.loads(fetch(f"{client}/v3/maintenance/status", b"{}") or "{}")
            if status and status.get("leader") == status["header"]["member_id"]:
                yield client.removeprefix("http://")

    servers.wait(lambda: any(leaders()), "a leader of etcd")
    return next(leaders())


@dataclass(frozen=True)
class Peer:
    name: str
    #: The command that prints its version.
    version: str
    #: The other programs that it needs.
    programs: tuple[str, ...] = ()

    @property
    def is_installed(self) -> bool:
        return all(map(shutil.which, (self.version.split()[0], *self.programs)))

    def description(self) -> str:
        result = subprocess.run(self.version.split(), stdin=subprocess.DEVNULL, capture_output=True, text=True)
        version = re.search(r"\d+(\.\d+)+|\d{4}-\d\d-\d\d", (result.stdout + result.stderr).partition("\n")[0])
        return f"{self.name} {version[0] if version else 'of an unknown version'}"


PEERS = {
    peer.name: peer
    for peer in [
        Peer("GlusterFS", "glusterfs --version", ("glusterd", "gluster")),
        Peer("MooseFS", "mfsmaster -v", ("mfschunkserver", "mfsmount", "mfssetgoal", "mfsfileinfo")),
        Peer("SeaweedFS", "weed version"),
        Peer("JuiceFS", "juicefs version", ("redis-server", "minio")),
        Peer("NFS-Ganesha", "ganesha.nfsd -v"),
        Peer("MinIO", "minio --version"),
        Peer("etcd", "etcd --version"),
    ]
}
FILE_SYSTEMS = {"GlusterFS": glusterfs, "MooseFS": moosefs, "SeaweedFS": seaweedfs, "JuiceFS": juicefs}


def installed(*names: str) -> list[str]:
    return [name for name in names if PEERS[name].is_installed]


def note(*names: str) -> str:
    """Names the version of each of these peers, or says that it is left out."""
    present = [PEERS[name].description() for name in installed(*names)]
    missing = [name for name in names if not PEERS[name].is_installed]
    sentences = {"Measured beside {}.": present, "Not installed, and left out: {}.": missing}
    return " ".join(sentence.format(", ".join(peers)) for sentence, peers in sentences.items() if peers)
