"""Functions that run in worker processes with file systems mounted."""

import asyncio
import builtins
import concurrent.futures
import contextlib
import functools
import inspect
import os
import queue
import sys
from collections.abc import AsyncIterable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, Protocol, TypeVar

from . import _fork, _threads, _unsupported
from ._aio import Blocking, Immediate, Stream, blocking, blocking_on_user, immediate
from ._binding import active_runs
from ._declarations import marks
from ._runtime import generators, importing, mapping, parent_link
from ._runtime.definition import Definition
from ._runtime.options import Mounts, Options, checked_inputs
from ._runtime.pickling import dumps
from ._runtime.protocol import Call, Outcome
from ._runtime.run import AppRun
from .cloud_bucket_mount import CloudBucketMount
from .exception import ExecutionError, InvalidError, UnsupportedError
from .network_file_system import NetworkFileSystem
from .retries import Retries
from .secret import Secret
from .volume import Volume

P = ParamSpec("P")
R = TypeVar("R")


class _App(Protocol):
    """The app that a function belongs to. `_run` is set while the app runs."""

    _run: AppRun | None


class _Get(Generic[R]):
    def __init__(self, future: concurrent.futures.Future[Outcome]) -> None:
        self._owner = _fork.Owner("a FunctionCall", "get its result in the process that spawned it")
        self._future = future

    def __call__(self, timeout: float | None = None, *, index: int = 0) -> R:
        self._check(index)
        try:
            outcome = self._future.result(timeout)
        except concurrent.futures.TimeoutError:
            raise builtins.TimeoutError(f"the call has not finished after {timeout} s") from None
        except concurrent.futures.CancelledError:
            raise ExecutionError("the call was cancelled") from None
        result: R = outcome.unwrap()
        return result

    async def aio(self, timeout: float | None = None, *, index: int = 0) -> R:
        self._check(index)
        loop, finished = asyncio.get_running_loop(), asyncio.Event()

        def wake(future: object) -> None:
            # The call may outlive the loop.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(finished.set)

        self._future.add_done_callback(wake)
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(finished.wait(), timeout)
        if not self._future.done():
            raise builtins.TimeoutError(f"the call has not finished after {timeout} s")
        return self()

    def _check(self, index: int) -> None:
        self._owner.check()
        if index != 0:
            raise InvalidError(f"invalid index {index!r}: a call has one result")


def _gather(*function_calls: "FunctionCall[Any]") -> list[Any]:
    """The calls' results, in order. The first failure is raised at once, and the other calls continue."""
    finished: queue.SimpleQueue[int] = queue.SimpleQueue()
    for index, call in enumerate(function_calls):
        if not isinstance(call, FunctionCall):
            raise InvalidError(f"gather() takes the results of spawn(), not {type(call).__name__}; unpack a list with *")
        call.get._owner.check()
        call._future.add_done_callback(functools.partial(lambda index, done: finished.put(index), index))
    results: dict[int, Any] = {}
    while len(results) < len(function_calls):
        _threads.checkpoint()
        try:
            index = finished.get(timeout=0.2)
        except queue.Empty:
            continue
        results[index] = function_calls[index].get()
    return [results[index] for index in sorted(results)]


def _from_id(function_call_id: str, client: object = None) -> "FunctionCall[Any]":
    """A call that the running app has spawned, in any of its processes."""
    runner = parent_link.current or (active_runs[-1] if active_runs else None)
    if not isinstance(runner, parent_link.ParentLink | AppRun):
        raise UnsupportedError(
            "FunctionCall.from_id() is not supported outside the call's running app; store results in a volume or a Dict"
        )
    return FunctionCall(runner.find(function_call_id), function_call_id)


gather = Blocking(_gather, waits_for_user=True)


class FunctionCall(Generic[R]):
    """A call started by `spawn`. It is cancelled if its app ends first.

    `get(timeout=None)` waits for its result. If the timeout passes it raises the built-in `TimeoutError`, and the call goes on.
    """

    gather = gather
    from_id = Blocking(_from_id)

    def __init__(self, future: concurrent.futures.Future[Outcome], object_id: str = "") -> None:
        self.object_id = object_id
        self._future = future
        self.get: _Get[R] = _Get(future)

    @blocking
    def cancel(self, terminate_containers: bool = False) -> None:
        """Drop the call, and end its worker if it has begun. A concurrent `async` call is cancelled as a task instead."""
        self.get._owner.check()
        self._future.cancel()

    if not TYPE_CHECKING:
        __getattr__ = _unsupported.members("get_call_graph iter logs num_inputs")


class _Remote(Generic[P, R]):
    """Waits for the call, and cancels it if the wait is interrupted."""

    def __init__(self, function: "Function[P, R]") -> None:
        self._function = function

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        future = self._function._submit(args, kwargs)
        try:
            return _Get[R](future)()
        finally:
            future.cancel()

    async def aio(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        call = FunctionCall[R](await _threads.in_thread(lambda: self._function._submit(args, kwargs)))
        try:
            return await call.get.aio()
        finally:
            call._future.cancel()


class Function(Definition, Generic[P, R]):
    """What `@app.function()` makes of a function. `remote` runs it in a worker and returns its result."""

    def __init__(self, raw: Callable[P, Any], name: str, tag: str, options: Options, app: _App | None) -> None:
        self._marks = marks.of(raw)
        if options.is_generator or inspect.isgeneratorfunction(raw) or inspect.isasyncgenfunction(raw):
            self._marks = replace(self._marks, is_generator=True)
        self._is_async = inspect.iscoroutinefunction(raw) or inspect.isasyncgenfunction(raw)
        self.name = name
        self.__doc__ = raw.__doc__
        self._raw = raw
        self._tag = tag
        self._options = options
        self._app = app

    @staticmethod
    def from_name(app_name: str, name: str, **lookup: object) -> Any:
        """Unsupported. The lookup is lazy, so the first use raises."""
        return _unsupported.placeholder("Function.from_name()", "lookup")

    @blocking
    def get_web_url(self) -> str | None:
        """The loopback URL of a web endpoint, while its app runs. None for any other function."""
        if self._marks.web is None:
            return None
        self._check_supported()
        return self._runner().web_url(self)

    @property
    def web_url(self) -> str | None:
        """Deprecated: `get_web_url`."""
        _unsupported.deprecated("Function.web_url", "Function.get_web_url()")
        return self.get_web_url()

    @property
    def remote(self) -> _Remote[P, R]:
        return _Remote(self)

    @property
    def call(self) -> _Remote[P, R]:
        """Deprecated: `remote`."""
        _unsupported.deprecated("Function.call()", "Function.remote()")
        return _Remote(self)

    @property
    def spawn(self) -> Blocking[P, FunctionCall[R]]:
        """Start a call and return at once."""

        def start(*args: P.args, **kwargs: P.kwargs) -> FunctionCall[R]:
            id = f"fc-{os.urandom(11).hex()}"
            return FunctionCall(self._submit(args, kwargs, id), id)

        return Blocking(start)

    @property
    def remote_gen(self) -> Immediate[P, Stream[Any]]:
        """Iterate over a generator function's items. The call starts when they are first iterated, and is never retried."""

        def start(*args: P.args, **kwargs: P.kwargs) -> Stream[Any]:
            call, runner = self._checked_call(args, kwargs, is_generator=True), self._runner()
            return Stream(generators.receive(lambda sink: runner.submit(self, call, None, sink)), waits_for_user=True)

        return Immediate(start)

    def local(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Call the function in this process. Nothing is mounted for it."""
        result: R = self._raw(*args, **kwargs)
        return result

    @immediate
    def map(
        self,
        *inputs: Iterable[Any] | AsyncIterable[Any],
        kwargs: Mapping[str, Any] | None = None,
        order_outputs: bool = True,
        return_exceptions: bool = False,
        wrap_returned_exceptions: bool | None = None,
    ) -> Stream[Any]:
        """Call the function in parallel, as the built-in `map` would. Calls start when the results are first iterated."""
        arguments = zip(*map(mapping.blocking_iterable, inputs), strict=False)
        return self.starmap(arguments, kwargs=kwargs, order_outputs=order_outputs, return_exceptions=return_exceptions)

    @immediate
    def starmap(
        self,
        inputs: Iterable[Iterable[Any]] | AsyncIterable[Iterable[Any]] | None = None,
        *,
        input_iterator: Iterable[Iterable[Any]] | AsyncIterable[Iterable[Any]] | None = None,
        kwargs: Mapping[str, Any] | None = None,
        order_outputs: bool = True,
        return_exceptions: bool = False,
        wrap_returned_exceptions: bool | None = None,
    ) -> Stream[Any]:
        """As `map`, with each input unpacked into arguments. `input_iterator` is Modal's name for `inputs`."""
        if (inputs := input_iterator if inputs is None else inputs) is None:
            raise TypeError("starmap() needs an iterable of argument tuples")

        def submit(args: Iterable[Any]) -> concurrent.futures.Future[Outcome]:
            return self._submit(tuple(args), kwargs or {})

        return Stream(
            mapping.results(submit, mapping.blocking_iterable(inputs), in_order=order_outputs, return_exceptions=return_exceptions),
            waits_for_user=True,
        )

    @blocking_on_user
    def for_each(self, *inputs: Iterable[Any], kwargs: Mapping[str, Any] | None = None, ignore_exceptions: bool = False) -> None:
        """As `map`, and wait for all calls without returning their results."""
        for _ in self.map(*inputs, kwargs=kwargs, order_outputs=False, return_exceptions=ignore_exceptions):
            pass

    @blocking_on_user
    def spawn_map(self, *inputs: Iterable[Any], kwargs: Mapping[str, Any] | None = None) -> None:
        """Start a call for each input, without waiting. Failures are printed, and results are dropped."""
        runner = self._runner()

        def report(call: concurrent.futures.Future[Outcome]) -> None:
            # An app that ends reports its unfinished calls in one line.
            if not (isinstance(runner, AppRun) and call.result() is runner._ending):
                call.result().report(f"a call of {self.name}")

        for args in zip(*map(mapping.blocking_iterable, inputs), strict=False):
            _threads.checkpoint()
            self._submit(args, kwargs or {}).add_done_callback(report)

    def with_options(
        self,
        *,
        network_file_systems: Mounts[NetworkFileSystem] | None = None,
        volumes: Mounts[Volume | CloudBucketMount] | None = None,
        region: str | Sequence[str] | None = None,
        timeout: float | None = None,
        retries: int | Retries | None = None,
        max_containers: int | None = None,
        scaledown_window: float | None = None,
        env: Mapping[str, str | None] | None = None,
        secrets: Collection[Secret] | None = None,
        **other: object,
    ) -> "Function[P, R]":
        """The same function with other settings, and so with other workers.

        Volumes, bucket mounts and network file systems each replace the earlier ones of their kind. `secrets` or `env` replaces both.
        """
        other.update(network_file_systems=network_file_systems, volumes=volumes, region=region, timeout=timeout, retries=retries)
        other.update(max_containers=max_containers, scaledown_window=scaledown_window, env=env, secrets=secrets)
        return self._variant(self._options.overridden(other))

    def with_concurrency(self, *, max_inputs: int, target_inputs: int | None = None) -> "Function[P, R]":
        _unsupported.check_arguments("with_concurrency()", {"target_inputs": target_inputs})
        return self._variant(replace(self._options, max_inputs=checked_inputs(max_inputs)))

    if not TYPE_CHECKING:
        lookup = from_id = _unsupported.placeholder("looking up a Function", "lookup")
        __getattr__ = _unsupported.members(
            "autoscaler get_current_stats hydrate info keep_warm logs metrics object_id stats update_autoscaler with_batching"
        )

    def __call__(self, /, *args: object, **kwargs: object) -> None:
        raise InvalidError(f"call {self.name}.remote() to run the function in a worker, or {self.name}.local() to run it here")

    def __repr__(self) -> str:
        return f"Function({self.name})"

    def __reduce__(self) -> tuple[Any, ...]:
        """A function at the top level of an imported module is pickled by name, so its globals need not be picklable."""
        module = sys.modules.get(getattr(self._raw, "__module__", ""))
        name, file = getattr(self._raw, "__qualname__", ""), getattr(module, "__file__", None)
        original = getattr(module, name, None)
        if module and module.__name__ != "__main__" and file and isinstance(original, Function) and original._raw is self._raw:
            return _import, (module.__name__, file, name), {"_options": self._options}
        return object.__new__, (Function,), {**self.__dict__, "_app": None}

    def _sources(self) -> list[object]:
        return [self._raw]

    def _variant(self, options: Options) -> "Function[P, R]":
        variant = object.__new__(type(self))
        vars(variant).update(vars(self), _options=options)
        return variant

    def _submit(self, args: Sequence[Any], kwargs: Mapping[str, Any], id: str | None = None) -> concurrent.futures.Future[Outcome]:
        call = self._checked_call(args, kwargs, is_generator=False)
        return self._runner().submit(self, call, id)

    def _checked_call(self, args: Sequence[Any], kwargs: Mapping[str, Any], *, is_generator: bool) -> Call:
        if self._marks.web is not None:
            raise InvalidError(f"{self.name} is a web endpoint; send a request to its get_web_url(), or call .local()")
        if self._marks.is_generator and not is_generator:
            raise InvalidError(f"{self.name} is a generator; iterate over {self.name}.remote_gen()")
        if is_generator and not self._marks.is_generator:
            raise InvalidError(f"{self.name} is not a generator; call {self.name}.remote()")
        return self._call(dumps((args, dict(kwargs)), f"the arguments of {self.name}"))

    def _runner(self) -> parent_link.ParentLink | AppRun:
        runner = parent_link.current or (self._app and self._app._run)
        if not runner:
            raise InvalidError(f"cannot call {self.name} remotely: its app is not running; use `with app.run():` or `python -m atoll run`")
        return runner

    # A worker uses the next four. A class's methods override them.

    def _enter(self, wait: Callable[[Any], object]) -> None:
        """Run the enter hooks. `wait` runs a coroutine."""

    def _exit_hooks(self) -> list[Callable[[], Any]]:
        return []

    def _target(self, method: str) -> Callable[..., Any]:
        return self._raw

    def _parameter_names(self) -> list[str]:
        return []


def _import(module: str, file: str, name: str) -> Function[..., Any]:
    original: Function[..., Any] = getattr(importing.load(module, file), name)
    return Function(original._raw, original.name, original._tag, original._options, original._app)
