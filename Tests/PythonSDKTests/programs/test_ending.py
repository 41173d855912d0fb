"""Which web requests count as cancelled when their app ends."""

import asyncio
import contextlib
import socket
import threading
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

import atoll
from atoll._runtime.protocol import Reply, Responding
from atoll._runtime.worker import Worker
from clusters import PLAIN_HTTP, wait_for

pytestmark = [pytest.mark.one_node, pytest.mark.usefixtures("cluster")]


@pytest.mark.parametrize("late", [Reply, Responding])
@pytest.mark.long
def test_an_answered_request_is_not_cancelled_although_the_app_hears_of_it_late(late, monkeypatch, capsys):
    app, is_stopping, handle, stop = atoll.App(), threading.Event(), Worker._handle, Worker.stop

    def handle_late(worker, message):
        if isinstance(message, late):
            is_stopping.wait(60)
        handle(worker, message)

    monkeypatch.setattr(Worker, "_handle", handle_late)
    monkeypatch.setattr(Worker, "stop", lambda worker: (is_stopping.set(), stop(worker))[1])

    @app.function()
    @atoll.fastapi_endpoint()
    def hello():
        return "hello"

    with app.run():
        assert httpx.get(hello.get_web_url(), timeout=60, **PLAIN_HTTP).json() == "hello"
    assert "cancelled" not in capsys.readouterr().err


def test_unanswered_requests_open_streams_and_background_tasks_are_cancelled(tmp_path, capsys):
    app = atoll.App()

    @app.function(max_containers=1)
    @atoll.concurrent(max_inputs=4)
    @atoll.asgi_app()
    def site():
        async def application(scope, receive, send):
            if scope["type"] != "http":
                return
            if scope["path"] != "/silent":
                await send({"type": "http.response.start", "status": 200})
                await send({"type": "http.response.body", "body": b"a", "more_body": scope["path"] == "/stream"})
            if scope["path"] == "/silent":
                (tmp_path / "began").touch()
            if scope["path"] != "/done":
                await asyncio.Event().wait()

        return application

    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as streams, app.run():
        url = site.get_web_url()
        silent = pool.submit(httpx.get, f"{url}/silent", timeout=60, **PLAIN_HTTP)
        wait_for((tmp_path / "began").exists)
        stream = streams.enter_context(socket.create_connection(("127.0.0.1", urllib.parse.urlsplit(url).port), 60))
        stream.sendall(b"GET /stream HTTP/1.1\r\nHost: test\r\n\r\n")
        assert stream.recv(1) == b"H"
        for path in ("background", "done"):
            assert httpx.get(f"{url}/{path}", timeout=60, **PLAIN_HTTP).text == "a"
    assert silent.result().status_code == 503
    assert "cancelled 3 unfinished calls" in capsys.readouterr().err
