"""Another machine for commands, and an HTTP proxy that tunnels."""

import contextlib
import ctypes
import fcntl
import http.server
import os
import select
import socket
import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x4000_0000, 0x8914, 1


class Machine:
    """A network namespace with only a loopback interface, for the length of a `with` block. Needs root.

    Its commands reach only the servers that `serve` has started. Those handle requests outside the namespace, so they can forward them.
    """

    def __enter__(self):
        with contextlib.ExitStack() as self.stack:
            # A network namespace belongs to a thread, and to the sockets and processes that the thread creates.
            self.thread = self.stack.enter_context(ThreadPoolExecutor(1))
            self.thread.submit(self._isolate).result()
            self.stack = self.stack.pop_all()
        return self

    def __exit__(self, *exception):
        self.stack.close()

    def serve(self, server, *arguments, **options):
        return self.stack.enter_context(self.thread.submit(server, *arguments, **options).result())

    def start(self, *arguments, variables, hosts=None):
        """Starts atoll. The file `hosts` replaces /etc/hosts for it."""
        command = [os.environ["ATOLL_BINARY"], *map(str, arguments)]
        if hosts:
            command = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts, *command]
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        process = self.stack.enter_context(self.thread.submit(subprocess.Popen, command, env=os.environ | variables, **options).result())
        self.stack.callback(process.kill)
        return process

    def atoll(self, *arguments, check=True, **options):
        process = self.start(*arguments, **options)
        output = process.communicate(timeout=180)
        assert not check or process.returncode == 0, output
        return subprocess.CompletedProcess(process.args, process.returncode, *output)

    @staticmethod
    def _isolate():
        assert ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())
        with socket.socket() as control:
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


class Tunnel(http.server.ThreadingHTTPServer):
    """Answers CONNECT for the length of a `with` block. `routes` maps `HOST:PORT` to a loopback port; other targets are refused."""

    def __init__(self, routes):
        super().__init__(("127.0.0.1", 0), _Connector)
        self.routes, self.address = routes, f"127.0.0.1:{self.server_port}"
        #: The target and the Proxy-Authorization header of each request.
        self.requests = []

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *exception):
        self.shutdown()
        self.server_close()


class _Connector(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        pass

    def do_CONNECT(self):
        self.close_connection = True
        self.server.requests.append((self.path, self.headers["Proxy-Authorization"]))
        if self.path not in self.server.routes:
            return self.send_error(403)
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.routes[self.path])) as upstream:
            self.send_response_only(200)
            self.end_headers()
            peers = {self.connection: upstream, upstream: self.connection}
            while data := (source := select.select(list(peers), [], [])[0][0]).recv(1 << 16):
                peers[source].sendall(data)
