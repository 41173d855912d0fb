"""Blocking work on other threads, and its cancellation.

A thread cannot be interrupted, so transfers and retry loops call `checkpoint` or `sleep`, which raise once the work is cancelled.
"""

import asyncio
import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, InvalidStateError, ThreadPoolExecutor, wait
from typing import TypeVar

from . import _fork
from .exception import TimeoutError

T = TypeVar("T")

# Threads for work that waits only for the cluster. asyncio's default executor is too small for network waits.
LIMIT = 64
_UNDO_TIMEOUT_S = 60

_limited = _fork.PerProcess(lambda: ThreadPoolExecutor(LIMIT, thread_name_prefix="atoll"))
_unlimited = _fork.PerProcess(lambda: ThreadPoolExecutor(sys.maxsize, thread_name_prefix="atoll-wait"))
_local = threading.local()


class Cancelled(BaseException):
    """Unwinds work whose caller has gone. It never reaches the user."""


def _tokens() -> tuple[threading.Event, ...]:
    return getattr(_local, "tokens", ())


def checkpoint() -> None:
    if any(token.is_set() for token in _tokens()):
        raise Cancelled


def sleep(seconds: float) -> None:
    time.sleep(seconds)
    checkpoint()


@contextlib.contextmanager
def shielded() -> Iterator[None]:
    """Clean-up inside the block runs even if the work has been cancelled."""
    tokens, _local.tokens = _tokens(), ()
    try:
        yield
    finally:
        _local.tokens = tokens


def _run(tokens: tuple[threading.Event, ...], work: Callable[[], T]) -> T:
    _local.tokens = tokens
    try:
        checkpoint()
        return work()
    finally:
        _local.tokens = ()


async def in_thread(work: Callable[[], T], *, undo: Callable[[], object] | None = None, waits_for_user: bool = False) -> T:
    """Await `work`. If the task is cancelled and `work` succeeds all the same, `undo` runs after it.

    Work that `waits_for_user` code gets a thread outside the limit, because that code may itself be waiting for one.
    """
    token = threading.Event()
    future = (_unlimited if waits_for_user else _limited).get().submit(_run, (token,), work)
    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        token.set()
        if undo is not None:
            future.add_done_callback(lambda done: done.cancelled() or done.exception() or undo())
        raise


def away_from_signals(work: Callable[[], T], undo: Callable[[], object]) -> T:
    """Run `work` on another thread, where no signal handler can raise in the middle of it.

    If the wait is interrupted, `work` is cancelled. If it succeeds all the same, `undo` runs before the exception is passed on.
    """
    token, is_decided, is_over = threading.Event(), threading.Event(), threading.Event()
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(_run((token,), work))
            # The caller sets this as soon as it has the result, or is interrupted.
            is_decided.wait(_UNDO_TIMEOUT_S)
            if token.is_set():
                undo()
        except BaseException as error:
            future.set_exception(error)
        finally:
            is_over.set()

    try:
        try:
            threading.Thread(target=run, name="atoll-undoable", daemon=False).start()
        except RuntimeError:
            # Python 3.12 starts no threads in an exit handler.
            return work()
        result = future.result()
        is_decided.set()
        return result
    except BaseException:
        token.set()
        is_decided.set()
        is_over.wait(_UNDO_TIMEOUT_S)
        raise


async def finish_in_thread(work: Callable[[], T], *, waits_for_user: bool = False) -> T:
    """Await clean-up, which goes on even if the task is cancelled."""
    return await asyncio.shield(asyncio.wrap_future((_unlimited if waits_for_user else _limited).get().submit(work)))


def detached(work: Callable[[], T], stop: threading.Event | None = None) -> Future[T]:
    """Start `work` on a thread that does not delay the program's exit. Only `stop` cancels it; the caller may complete the future early."""
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        with contextlib.suppress(Cancelled, InvalidStateError):
            try:
                future.set_result(_run((stop,) if stop else (), work))
            except Exception as error:
                future.set_exception(error)

    threading.Thread(target=run, name="atoll-detached", daemon=True).start()
    return future


def interruptible(work: Callable[[], T], timeout: float, failure: str) -> T:
    """Wait for `work` that cannot be interrupted. Ctrl-C, cancellation or the timeout ends the wait, and the work continues."""
    try:
        future = detached(work)
    except RuntimeError:
        # Python 3.12 starts no threads in an exit handler.
        return work()
    deadline = time.monotonic() + timeout
    while not wait([future], 0.1).done:
        checkpoint()
        if time.monotonic() > deadline:
            raise TimeoutError(f"{failure}: no reply within {timeout:g} s; the outcome is unknown, so check before retrying")
    return future.result()


def run_parallel(work: Callable[[T], object], items: Iterable[T], threads: int) -> None:
    """Apply `work` to every item. The first failure, or Ctrl-C, cancels the rest."""
    stop = threading.Event()
    tokens = (*_tokens(), stop)
    remaining = iter(items)
    lock = threading.Lock()
    failures: list[BaseException] = []

    def drain() -> None:
        while True:
            with lock:
                try:
                    item = next(remaining)
                except StopIteration:
                    return
            checkpoint()
            work(item)

    def guarded() -> None:
        try:
            with contextlib.suppress(Cancelled):
                _run(tokens, drain)
        except BaseException as error:
            failures.append(error)
            stop.set()

    workers = [threading.Thread(target=guarded, name="atoll-transfer", daemon=True) for _ in range(threads)]
    try:
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
    finally:
        stop.set()
    checkpoint()
    if failures:
        raise failures[0]
