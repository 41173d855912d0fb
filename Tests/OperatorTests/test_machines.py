"""Nodes and mounts on machines that differ from a developer's: low limits, IPv6, and files that vanish."""

import contextlib
import json
import os
import resource
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from clusters import wait_for
from deployments import HTTP_PORT, atoll
from networks import Network, ip
from sandboxes import run
from test_https import secure, url

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="namespaces need root")


@pytest.fixture
def spawn():
    processes = []

    def spawn(*command, **options):
        processes.append(subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, **options))
        return processes[-1]

    yield spawn
    for process in processes:
        process.kill()
        process.wait()


def with_bind(source, target):
    """The prefix of a command that alone sees `source` at `target`."""
    return ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"', source, target]


@contextlib.contextmanager
def idle_connections(node, count):
    with contextlib.ExitStack() as stack:
        for _ in range(count):
            stack.enter_context(socket.create_connection((node.host, HTTP_PORT)))
        yield


def test_a_node_raises_its_soft_limit_of_open_files(deploy):
    cluster, limits = deploy(), resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, limits[1]))
    try:
        cluster.start()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    with idle_connections(cluster.nodes[0], 300):
        cluster.cli("volume", "create", "data", "--timeout", 30)


@needs_root
@pytest.mark.parametrize(
    "hosts",
    [
        ["fd77::1", "fd77::2"],
        pytest.param(["fd77::1", "10.77.0.2"], marks=pytest.mark.long),
        pytest.param(["both-1", "both-2"], marks=pytest.mark.long),
    ],
    ids=["ipv6", "mixed", "names with both families"],
)
def test_founders_work_with_unedited_addresses(tmp_path, spawn, hosts):
    program, authority = os.environ["ATOLL_BINARY"], tmp_path / "authority"
    atoll("ca", "init", authority)
    founders = [f"--founder=node-{number},region-{number},{host}" for number, host in enumerate(hosts, 1)]
    # A resolver prefers a global IPv6 address to an IPv4 one.
    (tmp_path / "hosts").write_text("".join(f"2001:db8::{n} both-{n}\n10.77.0.{n} both-{n}\n" for n in (1, 2)))
    with Network(2) as network:

        def command(number, *arguments):
            return network.command(number, *with_bind(tmp_path / "hosts", "/etc/hosts"), program, *arguments)

        def cli(number, *arguments, **options):
            host = f"[{hosts[number - 1]}]" if ":" in hosts[number - 1] else hosts[number - 1]
            access = [f"--endpoint=https://{host}:7443", f"--ca-file={authority}/ca.pem", f"--token-file={authority}/admin-token"]
            return run(*command(1, *arguments, *access), **options)

        def datagrams_received(number):
            counters = run(*network.command(number, "nstat", "--ignore", "--noupdate", "--zeros", "--json", "Udp*InDatagrams")).stdout
            return sum(json.loads(counters)["kernel"].values())

        for number in (1, 2):
            for prefix in ("fd77", "2001:db8"):
                ip("-n", network.hosts[number], "address", "add", f"{prefix}::{number}/64", "dev", "eth0", "nodad")
            directory = tmp_path / str(number)
            atoll("ca", "issue", authority, directory, "--node", number, "--directory", directory, *founders)
            config = directory / "node.yaml"
            config.write_text(config.read_text().replace("/var/lib/atoll", str(directory / "data")))
            spawn(*command(number, "node", "--config", config))
        wait_for(lambda: all(datagrams_received(number) >= 3 for number in (1, 2)))
        wait_for(lambda: all(cli(number, "volume", "list", check=False).returncode == 0 for number in (1, 2)))
        for kind in ("volume", "nfs"):
            cli(1, kind, "create", f"{kind}-data")
            cli(2, kind, "put", f"{kind}-data", "-", "/file", input="content")
            assert cli(1, kind, "get", f"{kind}-data", "/file", "-").stdout == "content"
        assert [node["state"] for node in json.loads(cli(1, "status", "--json").stdout)["nodes"]] == ["ready", "ready"]


@needs_root
@pytest.mark.parametrize("trust", ["system", pytest.param("ca file", marks=pytest.mark.long)])
def test_a_mount_reconnects_after_the_system_certificates_have_vanished(deploy, tmp_path, spawn, trust):
    cluster = secure(deploy()).start()
    node, ca, certificates, point = cluster.nodes[0], cluster.authority / "ca.pem", tmp_path / "ssl/certs", tmp_path / "mount"
    access = ["--endpoint", url(node), "--token-file", cluster.authority / "admin-token"]
    atoll("volume", "create", "data", *access, "--ca-file", ca)
    point.mkdir()
    certificates.mkdir(parents=True)
    (certificates / "00000000.0").touch()
    if trust == "system":
        for name in ("ca-certificates.crt", run("openssl", "x509", "-in", ca, "-noout", "-hash").stdout.strip() + ".0"):
            shutil.copy(ca, certificates / name)
    options = ["--foreground", "--on-unreachable", "fail", *access, *([] if trust == "system" else ["--ca-file", ca])]
    variables = {"PATH": os.environ["PATH"], "ATOLL_MOUNT_RECORDS": str(tmp_path / "records")}
    mount = spawn(
        *with_bind(certificates.parent, "/etc/ssl"), os.environ["ATOLL_BINARY"], "mount", "volume/data", point, *options, env=variables
    )
    wait_for(lambda: str(point) in Path(f"/proc/{mount.pid}/mountinfo").read_text())

    shutil.rmtree(certificates)
    node.kill()
    cluster.start()
    run("nsenter", "--mount", "--target", mount.pid, "sh", "-ec", 'echo written >"$0/file"; sync "$0"', point)
    assert atoll("volume", "get", "data", "/file", "-", *access, "--ca-file", ca).stdout == "written\n"
