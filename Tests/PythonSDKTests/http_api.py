"""Plain HTTP access to a node, and a proxy that balances requests and loses responses."""

import contextlib
import http.server
import itertools
import socket
import threading

import httpx

from clusters import PLAIN_HTTP


class API:
    """One node's API. A request fails the test unless its status is `expect`, by default any success."""

    def __init__(self, address, token):
        self.address, self.token = address, token
        headers = {"authorization": f"Bearer {token}"}
        self.http = httpx.Client(base_url=f"http://{address}/v1", headers=headers, timeout=60, **PLAIN_HTTP)

    def __call__(self, method, url, *, expect=None, key=None, headers=None, content=None, json=None, **query):
        headers = {**(headers or {}), **({} if key is None else {"idempotency-key": key})}
        response = self.http.request(method, url, headers=headers, content=content, json=json, params=query or None)
        assert response.status_code == expect if expect else response.is_success, f"{response.status_code} {response.text[:500]}"
        return response

    def create(self, name, kind="volume", **fields):
        """Returns the URL of a new file system."""
        return "/filesystems/" + self("POST", "/filesystems", json={"kind": kind, "name": name, **fields}).json()["id"]

    def open(self, filesystem, **options):
        return self("POST", f"{filesystem}/sessions", json=options).json()["session"]

    def perform(self, session, op, *, expect=None, key=None, headers=None, **fields):
        return self("POST", f"/sessions/{session}/operations", json={"op": op, **fields}, expect=expect, key=key, headers=headers)

    def version(self, filesystem):
        return self("GET", f"{filesystem}/tree/", depth=0).json()["version"]

    def pages(self, url, **query):
        while True:
            page = self("GET", url, **query).json()
            yield page
            if page["next_cursor"] is None:
                return
            query["cursor"] = page["next_cursor"]

    def paths(self, url, **query):
        return [entry.get("path") or entry["path_b64"] for page in self.pages(url, **query) for entry in page["entries"]]

    @contextlib.contextmanager
    def raw(self, method, target, *headers):
        """A connection on which the head of a request has been sent, exactly as given."""
        host, port = self.address.rsplit(":", 1)
        lines = [f"{method} /v1{target} HTTP/1.1", f"host: {self.address}", f"authorization: Bearer {self.token}", *headers, "", ""]
        with socket.create_connection((host, int(port)), timeout=20) as connection:
            connection.sendall("\r\n".join(lines).encode())
            yield connection


@contextlib.contextmanager
def apis(cluster):
    """The API of each node by node id."""
    nodes = {node["id"]: API(node["endpoints"]["http"], cluster.token) for node in cluster.nodes}
    try:
        yield nodes
    finally:
        for api in nodes.values():
            api.http.close()


class Proxy(http.server.ThreadingHTTPServer):
    """Sends each request to the next of `backends`. Bodies must have a length."""

    def __init__(self, backends):
        super().__init__(("127.0.0.1", 0), _Relay)
        self.address = f"127.0.0.1:{self.server_port}"
        self.backends = itertools.cycle(backends)
        self.upstream = httpx.Client(timeout=60, **PLAIN_HTTP)
        self.requests = []
        self.loss = None
        self.lost = 0

    def lose_response(self, marker, then=lambda: None):
        """The next request whose first line or body contains `marker` is executed. Then `then` runs, and the connection breaks."""
        self.loss = (marker.encode(), then)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *error):
        self.shutdown()
        self.server_close()
        self.upstream.close()


class _Relay(http.server.BaseHTTPRequestHandler):
    def relay(self):
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        backend = next(proxy.backends)
        proxy.requests.append((backend, self.requestline))
        reply = proxy.upstream.request(self.command, f"http://{backend}{self.path}", headers=self.headers.items(), content=body)
        if proxy.loss and proxy.loss[0] in self.raw_requestline + body:
            then, proxy.loss = proxy.loss[1], None
            then()
            proxy.lost += 1
            return
        self.send_response_only(reply.status_code)
        for name, value in reply.headers.items():
            if name not in ("connection", "transfer-encoding"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.content)

    do_GET = do_PUT = do_POST = do_PATCH = do_DELETE = relay
