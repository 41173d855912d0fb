"""Web endpoints, and `python -m atoll serve`."""

import asyncio
import atexit
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from launching import content, started, write
from websockets.sync.client import connect

import atoll
from atoll._serving import ports
from atoll.exception import ExecutionError
from clusters import PLAIN_HTTP, wait_for

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


@pytest.fixture
def http():
    with httpx.Client(timeout=60, **PLAIN_HTTP) as client:
        yield client


@pytest.mark.long
def test_the_endpoints_and_methods_of_a_class_share_its_object(http, tmp_path, name):
    app, volume = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True)

    @app.cls(volumes={tmp_path: volume}, max_containers=1)
    @atoll.concurrent(max_inputs=4)
    class Site:
        total: int = atoll.parameter(default=0)

        @atoll.fastapi_endpoint(method="POST")
        def add(self, amount: int):
            self.total += amount

        @atoll.method()
        def state(self):
            return self.total, self.add.get_web_url()

        @atoll.asgi_app()
        def site(self):
            import fastapi

            @contextlib.asynccontextmanager
            async def lifespan(_):
                yield
                (tmp_path / "total").write_text(str(self.total))

            asyncio.run(asyncio.sleep(0))
            web, messages = fastapi.FastAPI(lifespan=lifespan), asyncio.Queue()

            @web.websocket("/")
            async def post(peer: fastapi.WebSocket):
                await peer.accept()
                messages.put_nowait(await peer.receive_text())

            async def events():
                yield "first\n"
                yield await messages.get()

            web.get("/")(lambda: fastapi.responses.StreamingResponse(events()))
            return web

    with app.run():
        add, site = Site().add.get_web_url(), Site().site.get_web_url()
        assert [http.post(f"{add}?{query}").status_code for query in ("amount=2", "amount=x", "amount=1&total=5")] == [200, 422, 500]
        assert Site().state.remote() == (2, add) and add.startswith("http://127.0.0.1:")
        for origin in (site, "http://example.invalid"):
            assert ("access-control-allow-origin" in http.post(add, headers={"Origin": origin}).headers) == (origin == site)
        with http.stream("GET", site) as response:
            lines = response.iter_lines()
            assert next(lines) == "first"
            with connect(site.replace("http", "ws"), proxy=None) as peer:
                peer.send("second")
            assert list(lines) == ["second"]
    assert content(volume, "total") == "2"


@pytest.mark.long
def test_a_wsgi_endpoint_survives_failures(http, tmp_path, capsys):
    app = atoll.App()

    @app.function(max_containers=1, retries=1)
    @atoll.wsgi_app()
    def echo():
        (tmp_path / "ready").stat()

        def application(request, start):
            if request["PATH_INFO"] == "/crash":
                os._exit(3)
            start("200 OK", [])
            # As Flask does, for a body of unknown length.
            return [request["wsgi.input"].read()] if request.get("CONTENT_LENGTH") or request.get("wsgi.input_terminated") else []

        return application

    with app.run():
        url, body = echo.get_web_url(), os.urandom(3 << 20)
        assert http.get(url).status_code == 500 and "FileNotFoundError" in capsys.readouterr().err
        (tmp_path / "ready").touch()
        # A connection without a request does not occupy the only worker.
        with socket.create_connection(("127.0.0.1", httpx.URL(url).port)), ThreadPoolExecutor(4) as threads:
            assert all(threads.map(lambda _: http.post(url, content=body).content == body, range(4)))
        assert http.post(url, content=iter([b"chunk", b"ed"])).text == "chunked"
        assert http.get(f"{url}/crash").status_code == 500 and "exit status 3" in capsys.readouterr().err


def test_a_request_times_out(http):
    app = atoll.App()
    slow = app.function(timeout=0.1)(atoll.asgi_app()(lambda: time.sleep(600)))
    with app.run():
        assert http.get(slow.get_web_url()).status_code == 504


@pytest.mark.long
def test_a_handler_that_never_returns_does_not_outlive_its_timeout(http, tmp_path):
    app = atoll.App()

    @app.function(timeout=5, max_containers=1)
    @atoll.concurrent(max_inputs=2)
    @atoll.fastapi_endpoint()
    def sleep(seconds: int):
        time.sleep(seconds)
        return os.getpid()

    with app.run():
        pid = http.get(sleep.get_web_url(), params={"seconds": 0}).json()
        assert http.get(sleep.get_web_url(), params={"seconds": 600}).status_code == 504
        assert not os.path.exists(f"/proc/{pid}")


@pytest.mark.long
def test_a_functions_own_server(http, tmp_path, capsys):
    app, taken = atoll.App(), socket.create_server(("127.0.0.1", 0))
    port = taken.getsockname()[1]
    (tmp_path / "page").write_text("served")

    @app.function()
    @atoll.web_server(port, startup_timeout=60)
    def files():
        subprocess.Popen([sys.executable, "-m", "http.server", "--bind", "127.0.0.1", str(port)], cwd=tmp_path)

    with app.run():
        with taken:
            assert http.get(files.get_web_url()).status_code == 500 and "it is in use" in capsys.readouterr().err
        assert http.get(f"{files.get_web_url()}/page").text == "served"
    ports.check_free(port)


@pytest.mark.parametrize(
    ("address", "message"), [("0" * 8, "listens on 0.0.0.0"), ("0" * 32, "listens on ::"), (None, "no server listens")]
)
def test_a_server_must_listen_on_loopback(tmp_path, monkeypatch, address, message):
    (tmp_path / "tcp").write_text(f"header\n0: {address}:1F40 0:0 0A\n" if address else "header\n")
    monkeypatch.setattr(ports, "_TABLES", [tmp_path / "tcp"])
    with pytest.raises(ExecutionError, match=message):
        ports.await_listener(8000, 0, time.sleep)


@pytest.mark.parametrize(("ending", "status"), [(signal.SIGTERM, 0), (signal.SIGINT, 0), (signal.SIGKILL, -9), ("stop", 1)])
@pytest.mark.long
def test_serve_runs_endpoints_and_schedules(cluster, http, tmp_path, name, ending, status):
    source = f"""
        volume = modal.Volume.from_name("{name}", create_if_missing=True)

        @app.function(volumes={{here / "data": volume}}, schedule=modal.Period(seconds=0.2))
        def refresh():
            (here / "data/news").touch()
            volume.commit()

        @app.function(volumes={{here / "data": volume}})
        @modal.fastapi_endpoint(label="news")
        def index():
            volume.reload()
            return os.listdir(here / "data")
    """
    with started(cluster, tmp_path, "-m", "atoll", "serve", write(tmp_path / "news.py", source)) as server:
        url = wait_for(lambda: re.search(r"serving news at (\S+)\n", server.log.read_text()))[1]
        wait_for(lambda: http.get(url).json() == ["news"])
        if ending == "stop":
            cluster.cli("app", "stop", re.search(r"running as (\S+)", server.log.read_text())[1], "--yes")
        else:
            server.send_signal(ending)
        assert server.wait(120) == status and "Traceback" not in server.log.read_text()
    assert not (tmp_path / "data").exists()


@pytest.mark.quick_cases(2)
@pytest.mark.parametrize(
    ("command", "source", "status", "message"),
    [
        ("serve", "", 2, "no web endpoint and no schedule"),
        ("serve", "other = modal.App()", 2, "has several apps"),
        ("serve", "app.function(schedule=modal.Cron('61 * * * *'))(lambda: 0)", 1, "bad minute"),
        ("serve --timeout 0", "app.function()(modal.asgi_app(requires_proxy_auth=True)(lambda: 0))", 0, "check a token in the endpoint"),
        ("serve", "app.server()(type('Server', (), {}))", 1, "use @atoll.web_server"),
        ("serve --port 70000", "app.function()(modal.asgi_app()(lambda: 0))", 1, "choose another with --port"),
        ("serve --timeout 0", "app.function()(modal.asgi_app()(lambda: 0))", 0, "has ended"),
        ("run", "app.function()(modal.asgi_app()(lambda: 0))", 2, "python -m atoll serve"),
        ("deploy", "", 2, "python -m atoll serve"),
        ("serve -m", "", 2, "cannot find module"),
    ],
)
@pytest.mark.long(status=2)
def test_command_line(cluster, tmp_path, command, source, status, message):
    result = cluster.python("-m", "atoll", *command.split(), write(tmp_path / "job.py", source))
    assert result.returncode == status and message in result.stderr and "Traceback" not in result.stderr, result.stderr


@pytest.mark.long
def test_an_endpoint_with_proxy_authentication_refuses_only_its_own_requests(http, tmp_path):
    app = atoll.App()
    closed = app.function()(atoll.fastapi_endpoint(requires_proxy_auth=True)(lambda: (tmp_path / "called").touch()))
    public = app.function()(atoll.fastapi_endpoint()(lambda: "open"))
    with app.run():
        refusal = http.get(closed.get_web_url(), headers={"Modal-Key": "a", "Modal-Secret": "b"})
        assert refusal.status_code == 401 and "requires_proxy_auth is not supported" in refusal.text
        assert http.get(public.get_web_url()).json() == "open" and not (tmp_path / "called").exists()


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("is_streamed", [False, True])
def test_a_single_use_endpoint_commits_before_its_response_ends(http, tmp_path, name, is_streamed):
    app, volume, path = atoll.App(), atoll.Volume.from_name(name, create_if_missing=True), tmp_path / "data"

    @app.function(volumes={path: volume}, single_use_containers=True)
    @atoll.wsgi_app()
    def store():
        def application(request, start_response):
            body = request["wsgi.input"].read()
            with contextlib.suppress(OSError), (path / "body").open("wb") as file:
                if body == b"delete":
                    atoll.Volume.objects.delete(name)
                file.write(body)
            # Delays the end of the worker, and so its commit.
            atexit.register(time.sleep, 1)
            start_response("200 OK", [] if is_streamed else [("Content-Length", "2")])
            return [b"1", b"0"]

        return application

    with app.run():
        assert http.post(store.get_web_url(), content="x" * 2_000_000).text == "10"
        assert content(volume, "body") == "x" * 2_000_000
        with pytest.raises(httpx.TransportError if is_streamed else httpx.HTTPStatusError):
            http.post(store.get_web_url(), content="delete").raise_for_status()


@pytest.mark.long
@pytest.mark.quick_cases(1)
@pytest.mark.parametrize("decorator", ["server", "cls"])
def test_a_program_with_a_server_class_runs_its_build_function(cluster, tmp_path, name, monkeypatch, decorator):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    source = f"""
        volumes = {{here / "weights": modal.Volume.from_name("{name}", create_if_missing=True)}}

        def download():
            (here / "weights/model").write_text("stored")

        image = modal.Image.debian_slim().run_function(download, volumes=volumes).pip_install("./absent")

        @app.{decorator}(image=image, volumes=volumes, secrets=[modal.Secret.from_name("a", required_keys=["NOT_SET"])], gpu="H100")
        @modal.experimental.http_server(port=8000)
        class Server:
            @modal.enter()
            def start(self):
                pass

        @app.function(volumes=volumes)
        def show():
            return (here / "weights/model").read_text()
    """
    result = cluster.python("-m", "atoll", "run", write(tmp_path / "job.py", source))
    assert result.stdout == "stored\n" and "is not supported; use @atoll.web_server" in result.stderr, result.stderr


def test_a_wsgi_application_does_not_take_a_broken_upload_for_a_whole_one(tmp_path):
    app = atoll.App()

    def store(request, start):
        path = tmp_path / request["QUERY_STRING"]
        first = request["wsgi.input"].read(1)
        path.touch()
        try:
            path.write_bytes(first + request["wsgi.input"].read())
        except OSError:
            path.write_text("failed")
        start("200 OK", [])
        return []

    endpoint = app.function(max_containers=1)(atoll.wsgi_app()(lambda: store))
    with app.run():
        for file, rest in {"sized": "Content-Length: 9\r\n\r\nhalf", "chunked": "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n"}.items():
            with socket.create_connection(("127.0.0.1", httpx.URL(endpoint.get_web_url()).port)) as client:
                client.sendall(f"PUT /?{file} HTTP/1.1\r\nHost: localhost\r\n{rest}".encode())
                wait_for((tmp_path / file).exists)
            assert wait_for((tmp_path / file).read_text) == "failed"


@pytest.mark.long
def test_serve_reports_a_failed_final_commit_while_it_runs(cluster, tmp_path, name):
    source = f"""
        volume = modal.Volume.from_name("{name}", create_if_missing=True)

        @app.function(volumes={{here / "data": volume}}, schedule=modal.Period(seconds=0.5), scaledown_window=0.01)
        def lose():
            with (here / "data/file").open("w") as file:
                modal.Volume.objects.delete("{name}")
                file.write("lost")
    """
    with started(cluster, tmp_path, "-m", "atoll", "serve", write(tmp_path / "job.py", source)) as server:
        wait_for(lambda: "may not have committed" in server.log.read_text())
        server.terminate()
        assert server.wait(120) == 1
