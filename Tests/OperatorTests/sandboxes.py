"""Stands in for a container engine: runs commands in Linux namespaces, on a virtual network with no route out. Needs root.

The image is this machine's /usr, read-only, with the program under test as `atoll`.
"""

import contextlib
import itertools
import os
import re
import signal
import subprocess
from pathlib import Path

from clusters import wait_for

ROOT = Path(__file__).parents[2]
USER = 10001
PROGRAM = "/opt/image/atoll"


def run(*command, check=True, **options):
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=180, **options)
    assert not check or result.returncode == 0, result.stdout + result.stderr
    return result


def url_host(address):
    return f"[{address}]" if ":" in address else address


def tool(name, *arguments, **options):
    """Runs a program that Tests/OperatorTests/container-tools.sh has installed."""
    directory = os.environ.get("CONTAINER_TOOLS")
    assert directory, "set CONTAINER_TOOLS to the directory of Tests/OperatorTests/container-tools.sh, or run `make test-containers`"
    return run(Path(directory, "bin", name), *arguments, **options)


def image_entrypoint():
    assert 'ENTRYPOINT ["/usr/bin/atoll"]' in (ROOT / "deploy/container/Dockerfile").read_text()
    return [PROGRAM]


def image_options():
    program = os.environ["ATOLL_BINARY"]
    libraries = {str(Path(path).parent) for path in re.findall(r"=> (/\S+)", run("ldd", program).stdout)}
    options = ["--dev", "/dev", "--proc", "/proc", "--dir", "/etc"]
    for path in ["/usr", "/bin", "/lib", "/lib64", "/etc/ssl", "/etc/ld.so.cache", *sorted(libraries)]:
        if not path.startswith(("/usr/", "/lib/")):
            options += ["--dir", str(Path(path).parent), "--ro-bind-try", path, path]
    return [*options, "--dir", str(Path(PROGRAM).parent), "--ro-bind", program, PROGRAM]


class Namespace:
    """A network namespace, which lasts as long as its holder's standard input is open."""

    def __init__(self):
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline(), "cannot create a network namespace; run as root"
        self.enter = ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]
        self.ip("link set lo up")

    def ip(self, *commands):
        run(*self.enter, "ip", "-batch", "-", input="\n".join(commands))

    def close(self):
        if self.holder.poll() is None:
            self.holder.communicate()


class Network:
    """A bridge, and a hosts file in place of DNS."""

    def __init__(self, directory):
        self.directory = directory
        # The address families of new hosts. The first is the primary one, which names resolve to.
        self.families = ["IPv4"]
        self.switch = Namespace()
        self.switch.ip("link add name switch type bridge", "link set switch up")
        self.numbers = itertools.count(1)
        self.hosts = []
        self.names = {}
        self.image = image_options()
        (directory / "nsswitch.conf").write_text("hosts: files\n")
        self.publish("127.0.0.1", "localhost")

    def publish(self, address, *names):
        self.names.update(dict.fromkeys(names, address))
        # Overwrites in place, because the file is bind-mounted. Lines of one width keep a concurrent reader consistent.
        with open(os.open(self.directory / "hosts", os.O_WRONLY | os.O_CREAT, 0o644), "w") as file:
            file.write("".join(f"{address:15} {name}\n" for name, address in self.names.items()))

    def close(self):
        for host in self.hosts:
            host.close()
        self.switch.close()


class Host:
    """The network of a pod or a Compose service. Each has an address that none had before."""

    def __init__(self, network, *names):
        number = next(network.numbers)
        self.addresses = [{"IPv4": f"192.0.2.{number}", "IPv6": f"2001:db8::{number}"}[family] for family in network.families]
        self.network, self.address = network, self.addresses[0]
        self.namespace, self.processes = Namespace(), []
        self.log_file = network.directory / f"host-{number}.log"
        self.log_file.touch()
        network.hosts.append(self)
        network.switch.ip(
            f"link add name port{number} type veth peer name eth0 netns {self.namespace.holder.pid}",
            f"link set port{number} master switch up",
        )
        for address in self.addresses:
            self.namespace.ip(f"address add {address}/64 dev eth0 nodad" if ":" in address else f"address add {address}/24 dev eth0")
        self.namespace.ip("link set eth0 up")
        network.publish(self.address, *names)

    @property
    def log(self):
        return self.log_file.read_text()

    def command(self, arguments, mounts=(), variables=None, user=USER, capabilities=()):
        """`mounts` has tuples of source, target and whether it is read-only. A source of None is a tmpfs."""
        options = [*self.network.image, "--clearenv", "--setenv", "PATH", f"{Path(PROGRAM).parent}:/usr/bin"]
        for name in ["hosts", "nsswitch.conf"]:
            options += ["--ro-bind", self.network.directory / name, f"/etc/{name}"]
        for source, target, read_only in mounts:
            options += ["--dir", Path(target).parent]
            options += ["--ro-bind" if read_only else "--bind", source, target] if source else ["--perms", "1777", "--tmpfs", target]
        for name, value in (variables or {}).items():
            options += ["--setenv", name, value]
        bounding = ",".join(["-all", *(f"+{name.lower()}" for name in capabilities)])
        identity = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", "--inh-caps=-all", f"--bounding-set={bounding}"]
        return [*self.namespace.enter, "bwrap", *options, "--remount-ro", "/", "--chdir", "/", *identity, *arguments]

    def run(self, arguments, check=True, input=None, **container):
        return run(*self.command(arguments, **container), check=check, input=input)

    def start(self, arguments, **container):
        with self.log_file.open("a") as log:
            command = self.command(arguments, **container)
            self.processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True))

    def wait_until_succeeds(self, arguments):
        def succeeds():
            assert all(process.poll() is None for process in self.processes), self.log
            return self.run(arguments, check=False).returncode == 0

        wait_for(succeeds, timeout=120)

    def close(self):
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.processes = []
        self.namespace.close()
