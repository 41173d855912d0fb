"""Runs one function's calls, one at a time, on a worker's main thread."""

import asyncio
import contextlib
import functools
import inspect
import io
import pickle
import sys
from typing import Any

from .. import _mounts, _process
from ..client import Client
from ..exception import ExecutionError
from ..functions import Function
from . import parent_link
from .buckets import BucketMounts
from .protocol import Call, Channel, Outcome, Setup, Started


def serve(descriptor: int, scratch: str) -> None:
    _process.is_worker = True
    link = parent_link.current = parent_link.ParentLink(Channel(descriptor))
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding="utf-8", line_buffering=True, write_through=False)
    link.channel.send(Started())
    setup = link.inbox.get()
    if not isinstance(setup, Setup):
        return
    link.setup = setup
    sys.argv = setup.argv
    Client._default = setup.client
    _mounts.active.update(setup.settings.mounts)
    buckets = BucketMounts(setup.settings.buckets, scratch)
    function: Function[..., Any] | None = None
    while isinstance(call := link.inbox.get(), Call):
        try:
            with buckets.during_call():
                # Loaded here so that an import error is the outcome of a call.
                function = function or pickle.loads(setup.function)
                args, kwargs = pickle.loads(call.arguments)
                result = function.local(*args, **kwargs)
                outcome = Outcome.of_result(_event_loop().run_until_complete(result) if inspect.isawaitable(result) else result)
        except BaseException as error:
            outcome = Outcome.of_error(_for_caller(error, setup.settings.name))
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        link.channel.send(outcome)
        call = args = kwargs = result = None
        del outcome


@functools.cache
def _event_loop() -> asyncio.AbstractEventLoop:
    """One for all calls, so that objects cached between them stay usable."""
    loop = asyncio.new_event_loop()
    asyncio.set_event_loop(loop)
    return loop


def _for_caller(error: BaseException, name: str) -> BaseException:
    # Without this module's frames.
    traceback = error.__traceback__
    while traceback is not None and traceback.tb_next is not None and traceback.tb_frame.f_globals.get("__name__") in _OWN_MODULES:
        traceback = traceback.tb_next
    error = error.with_traceback(traceback)
    # Raised in the caller, these would end its program or its iteration without a word.
    if isinstance(error, Exception) and not isinstance(error, (StopIteration, StopAsyncIteration)):
        return error
    wrapper = ExecutionError(f"function {name} raised {error!r}")
    wrapper.__cause__ = error
    return wrapper.with_traceback(traceback)


_OWN_MODULES = (__name__, Function.__module__)
