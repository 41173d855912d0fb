"""Real S3 servers on the loopback interface."""

import contextlib
import hashlib
import http.client
import http.server
import os
import random
import secrets
import signal
import socket
import ssl
import subprocess
import threading
from pathlib import Path
from typing import NamedTuple

import boto3
import httpx
from botocore.config import Config

from clusters import PLAIN_HTTP, wait_for

# Keeps AWS clients away from the user's configuration and the EC2 metadata service.
AWS_ISOLATION = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "BOTO_CONFIG": os.devnull,
}


def tool(name):
    """The path of minio, garage, rclone, s3fs or aws."""
    directory = os.environ.get("S3_TOOLS")
    assert directory, "set S3_TOOLS to the directory of Tests/S3Tests/tools.sh, or run `make test-s3`"
    return Path(directory).absolute() / "bin" / name


def free_port():
    """A port below the ranges of `atoll up` and of outgoing connections, so that nothing takes it while its server is stopped."""
    for port in random.sample(range(12_000, 20_000), 100):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
    raise AssertionError("found no free port")


def s3_client(endpoint, access_key_id, secret_access_key, region="us-east-1", **config):
    """A boto3 client with path-style addressing and no retries. `config` overrides fields of botocore's `Config`."""
    defaults = {"signature_version": "s3v4", "s3": {"addressing_style": "path"}, "retries": {"total_max_attempts": 1}, "proxies": {}}
    session = boto3.Session(access_key_id, secret_access_key, region_name=region)
    return session.client("s3", endpoint_url=endpoint, config=Config(**defaults | config))


class Server:
    """Runs for the length of a `with` block. Its address, keys and data survive `stop` and `start`."""

    region = "us-east-1"

    def __init__(self, directory):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.address = f"127.0.0.1:{free_port()}"
        self.endpoint = f"http://{self.address}"
        # Garage accepts only keys of this form.
        self.access_key_id, self.secret_access_key = f"GK{secrets.token_hex(12)}", secrets.token_hex(32)
        self.client = s3_client(self.endpoint, self.access_key_id, self.secret_access_key, self.region)
        self.process = None

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *exception):
        self.stop()

    @property
    def variables(self):
        """The environment variables that point an AWS client at this server."""
        return {
            **AWS_ISOLATION,
            "AWS_ACCESS_KEY_ID": self.access_key_id,
            "AWS_SECRET_ACCESS_KEY": self.secret_access_key,
            "AWS_REGION": self.region,
            "AWS_DEFAULT_REGION": self.region,
            "AWS_ENDPOINT_URL": self.endpoint,
        }

    @property
    def log(self):
        return (self.directory / "log").read_text()

    def make_bucket(self, name=None):
        name = name or f"test-{secrets.token_hex(6)}"
        self.client.create_bucket(Bucket=name)
        return name

    def objects(self, bucket, prefix=""):
        """Sizes in bytes, by key."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=prefix)
        return {entry["Key"]: entry["Size"] for page in pages for entry in page.get("Contents", [])}

    def packs(self, bucket, prefix=""):
        """As `objects`, without the markers that name the owner of a node's prefix, and its data keys."""
        return {key: size for key, size in self.objects(bucket, prefix).items() if "/owner/" not in key and "/keys/" not in key}

    def start(self):
        """Returns once the server accepts S3 requests."""
        raise NotImplementedError

    def stop(self):
        """Kills the server, so connections are refused."""
        if self.process:
            self.process.kill()
            self.process.wait()

    def pause(self):
        """Connections are accepted, but requests hang until `resume`."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def _spawn(self, command, variables):
        assert self.process is None or self.process.poll() is not None, "the server is already running"
        variables = {"PATH": os.defpath, "HOME": str(self.directory), **AWS_ISOLATION, **variables}
        with (self.directory / "log").open("a") as log:
            self.process = subprocess.Popen(command, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _status(self, path):
        assert self.process.poll() is None, self.log
        try:
            return httpx.get(self.endpoint + path, **PLAIN_HTTP).status_code
        except httpx.TransportError:
            return None


class MinIO(Server):
    def start(self):
        variables = {
            "MINIO_ROOT_USER": self.access_key_id,
            "MINIO_ROOT_PASSWORD": self.secret_access_key,
            "MINIO_SITE_REGION": self.region,
            "MINIO_BROWSER": "off",
            "MINIO_UPDATE": "off",
            "MINIO_CALLHOME_ENABLE": "off",
        }
        self._spawn([tool("minio"), "server", "--quiet", "--address", self.address, self.directory / "data"], variables)
        wait_for(lambda: self._status("/minio/health/cluster") == 200 and self._status("/") == 403)


class Garage(Server):
    # Not the default of AWS clients, so a request that is signed for the wrong region fails.
    region = "garage"

    def start(self):
        config = self.directory / "garage.toml"
        is_new = not config.exists()
        if is_new:
            config.touch(0o600)
            config.write_text(self._configuration())
        self._spawn([tool("garage"), "--config", config, "server"], {})
        wait_for(lambda: self._status("/") and self.cli("status", check=False).returncode == 0)
        if is_new:
            node = self.cli("node", "id", "--quiet").stdout.split("@")[0]
            self.cli("layout", "assign", "--zone", "test", "--capacity", "100G", node)
            self.cli("layout", "apply", "--version", "1")
            self.cli("key", "import", "--yes", self.access_key_id, self.secret_access_key)
            self.cli("key", "allow", "--create-bucket", self.access_key_id)

    def cli(self, *arguments, check=True):
        command = [tool("garage"), "--config", self.directory / "garage.toml", *arguments]
        result = subprocess.run(command, env={}, capture_output=True, text=True, timeout=60)
        assert not check or result.returncode == 0, result.stderr
        return result

    def _configuration(self):
        rpc = f"127.0.0.1:{free_port()}"
        return f"""
            metadata_dir = "{self.directory}/meta"
            data_dir = "{self.directory}/data"
            db_engine = "sqlite"
            replication_factor = 1
            rpc_bind_addr = "{rpc}"
            rpc_public_addr = "{rpc}"
            rpc_secret = "{secrets.token_hex(32)}"
            [s3_api]
            s3_region = "{self.region}"
            api_bind_addr = "{self.address}"
        """


class Request(NamedTuple):
    method: str
    path: str
    headers: http.client.HTTPMessage
    body_md5: bytes


def is_pack_upload(method, path):
    return method == "PUT" and path.endswith(".pack")


class Proxy(http.server.ThreadingHTTPServer):
    """Forwards requests to a server for the length of a `with` block. `tls` is a certificate file and a key file.

    Tests replace three predicates of the method and the path:
    - `stall`: do not read the request's body, and close the connection at `release`.
    - `throttle`: respond with 503 SlowDown instead of forwarding.
    - `hold`: forward the request, but delay its response until `release`.

    `answer` maps a `Request` to a status, headers and a body, or to None to forward it. `requests` lists all that were read.
    """

    request_queue_size = 256

    def __init__(self, upstream, tls=None):
        super().__init__(("127.0.0.1", 0), _Forwarder)
        self.upstream = upstream
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.variables = upstream.variables | {"AWS_ENDPOINT_URL": self.endpoint}
        self.stall = self.throttle = self.hold = lambda method, path: False
        self.answer = lambda request: None
        self.requests = []
        self.holding, self.released = threading.Event(), threading.Event()
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *exception):
        self.release()
        self.shutdown()
        self.server_close()

    def release(self):
        self.released.set()

    def throttle_all(self):
        self.throttle = lambda method, path: True

    def throttle_none(self):
        self.throttle = lambda method, path: False


class _Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        # Tests kill clients in the middle of requests.
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def log_message(self, *arguments):
        pass

    def forward(self):
        proxy, length = self.server, int(self.headers.get("Content-Length", 0))
        if proxy.stall(self.command, self.path):
            proxy.released.wait()
            raise ConnectionResetError
        body = self.rfile.read(length)
        if len(body) < length:
            raise ConnectionResetError
        request = Request(self.command, self.path, self.headers, hashlib.md5(body).digest())
        proxy.requests.append(request)
        if answer := proxy.answer(request):
            status, headers, body = answer
        elif proxy.throttle(self.command, self.path):
            status, headers, body = 503, [], b"<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>"
        else:
            with contextlib.closing(http.client.HTTPConnection(proxy.upstream.address)) as connection:
                connection.request(self.command, self.path, body, dict(self.headers))
                response = connection.getresponse()
                status, headers, body = response.status, response.getheaders(), response.read()
            if proxy.hold(self.command, self.path):
                proxy.holding.set()
                proxy.released.wait()
        self.send_response_only(status)
        for name, value in ({"content-length": len(body)} | {name.lower(): value for name, value in headers}).items():
            if name not in ("connection", "transfer-encoding"):
                self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_DELETE = forward
