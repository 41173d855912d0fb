"""An app in the catalog, which owns ephemeral file systems for as long as this process wants it."""

import contextlib
import pickle
import subprocess
import threading
from collections.abc import Callable

from .. import _fork, _output, _python
from .._lifeline import Lifeline
from ..client import Client
from ..exception import Error, InvalidError, NotFoundError
from . import catalog
from .transport import Request, Transport

LEASE_S = 30
STOPPED_ELSEWHERE = 3


def stop_app(transport: Transport, app_id: str) -> None:
    # These errors mean that it has stopped already.
    with contextlib.suppress(InvalidError, NotFoundError):
        transport.call(Request("POST", f"/apps/{app_id}/stop", f"stop app {app_id}", json={"finished": True}))


class Lease:
    """A separate process, the keeper, sends the heartbeats. So they go on while this process holds the GIL, and the app is stopped at once
    if this process is killed. `on_lost` is called with the reason if the app ends early.
    """

    def __init__(
        self, client: Client, name: str, description: str, environment: str, on_lost: Callable[[str], None] = lambda reason: None
    ) -> None:
        self.client = client
        self.environment = environment
        self._process = _fork.process()
        self._is_closing = False
        keeper_client = pickle.dumps(client._for_child(None, environment))
        body = {"name": name, "description": description, "environment": environment, "lease_s": LEASE_S, "tasks": 0}
        request = Request("POST", "/apps", f"start app {name!r}", json=body, headers=catalog.idempotency_key())
        self.app_id: str = client._transport.call(request)["id"]
        self._lifeline = Lifeline()
        # A session of its own keeps Ctrl-C from reaching it.
        with self._lifeline.handing_over():
            self._keeper = subprocess.Popen(
                _python.command("atoll._api.keeper", self.app_id, str(self._lifeline.reader)),
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                pass_fds=[self._lifeline.reader],
                start_new_session=True,
                cwd="/",
            )
        assert self._keeper.stdin is not None
        with self._keeper.stdin as pipe:
            pipe.write(keeper_client)
        threading.Thread(target=self._watch, args=(on_lost,), name="atoll-lease", daemon=True).start()

    def create(self, kind: catalog.Kind, fields: dict[str, object]) -> catalog.Record:
        """Create an ephemeral file system."""
        body = {**fields, "mode": "ephemeral", "owner": self.app_id, "environment": self.environment}
        return catalog.create(self.client._transport, kind, body)

    def report_tasks(self, count: int) -> None:
        self._lifeline.send(b"%d\n" % count)

    def close(self) -> None:
        """Stop the app and delete what it owns."""
        if self._process != _fork.process():
            return
        self._is_closing = True
        try:
            self._keeper.kill()
            stop_app(self.client._transport, self.app_id)
        except Error as error:
            _output.notice(f"{error}; it expires by itself in {LEASE_S} s")
        finally:
            self._lifeline.cut()
            self._keeper.wait()

    def _watch(self, on_lost: Callable[[str], None]) -> None:
        status = self._keeper.wait()
        if not self._is_closing:
            on_lost(
                "it was stopped or has expired" if status == STOPPED_ELSEWHERE else f"its heartbeat process exited with status {status}"
            )
