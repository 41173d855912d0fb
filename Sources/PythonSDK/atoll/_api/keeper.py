"""The process that sends an app's heartbeats. It reads task counts from its lifeline, and stops the app when that closes."""

import contextlib
import os
import pickle
import sys
import threading
import time
from typing import NoReturn

from ..exception import AuthError, Error, InvalidError, NotFoundError, PermissionDeniedError
from .lease import STOPPED_ELSEWHERE, stop_app
from .transport import Request, Transport

_INTERVAL_S = 3


def main() -> NoReturn:
    app_id, lifeline = sys.argv[1], int(sys.argv[2])
    transport: Transport = pickle.load(sys.stdin.buffer)._transport
    tasks = [0]
    threading.Thread(target=_beat, args=(transport, app_id, tasks), daemon=True).start()
    while counts := os.read(lifeline, 1 << 16):
        tasks[0] = int(counts.split()[-1])
    # If this fails, the lease expires.
    with contextlib.suppress(Error):
        stop_app(transport, app_id)
    os._exit(0)


def _beat(transport: Transport, app_id: str, tasks: list[int]) -> None:
    while True:
        time.sleep(_INTERVAL_S)
        try:
            transport.call(Request("POST", f"/apps/{app_id}/heartbeat", "send a heartbeat", json={"tasks": tasks[0]}, timeout=4))
        except (InvalidError, NotFoundError, AuthError, PermissionDeniedError):
            os._exit(STOPPED_ELSEWHERE)
        except Error:
            # The lease does not run down while the catalog has no leader.
            continue
