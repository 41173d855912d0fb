"""Functions that run in worker processes with file systems mounted."""

import asyncio
import builtins
import concurrent.futures
import contextlib
import inspect
import sys
from collections.abc import AsyncIterable, Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, ParamSpec, Protocol, TypeVar

from . import _fork, _unsupported
from ._aio import Blocking, Stream, blocking, blocking_on_user, immediate
from ._runtime import importing, mapping, parent_link
from ._runtime.definition import Definition
from ._runtime.options import Mounts, Options
from ._runtime.pickling import dumps
from ._runtime.protocol import Outcome
from ._runtime.run import AppRun
from .cloud_bucket_mount import CloudBucketMount
from .exception import ExecutionError, InvalidError
from .network_file_system import NetworkFileSystem
from .retries import Retries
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

    def __call__(self, timeout: float | None = None) -> R:
        self._owner.check()
        try:
            outcome = self._future.result(timeout)
        except concurrent.futures.TimeoutError:
            raise builtins.TimeoutError(f"the call has not finished after {timeout} s") from None
        except concurrent.futures.CancelledError:
            raise ExecutionError("the call was cancelled") from None
        result: R = outcome.unwrap()
        return result

    async def aio(self, timeout: float | None = None) -> R:
        self._owner.check()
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


class FunctionCall(Generic[R]):
    """A call started by `spawn`. It is cancelled if its app ends first.

    `get(timeout=None)` waits for its result. If the timeout passes it raises the built-in `TimeoutError`, and the call goes on.
    """

    def __init__(self, future: concurrent.futures.Future[Outcome]) -> None:
        self._future = future
        self.get: _Get[R] = _Get(future)

    @blocking
    def cancel(self) -> None:
        """Drop the call, and kill its worker if it has begun."""
        self.get._owner.check()
        self._future.cancel()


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
        call = await self._function.spawn.aio(*args, **kwargs)
        try:
            return await call.get.aio()
        finally:
            call._future.cancel()


class Function(Definition, Generic[P, R]):
    """What `@app.function()` makes of a function. `remote` runs it in a worker and returns its result."""

    def __init__(self, raw: Callable[P, Any], name: str, tag: str, options: Options, app: _App | None) -> None:
        if inspect.isgeneratorfunction(raw) or inspect.isasyncgenfunction(raw):
            raise InvalidError(f"function {name} is a generator, which is not supported; return a list instead")
        self.name = name
        self.__doc__ = raw.__doc__
        self._raw = raw
        self._tag = tag
        self._options = options
        self._app = app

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
            return FunctionCall(self._submit(args, kwargs))

        return Blocking(start)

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
    ) -> Stream[Any]:
        """Call the function in parallel, as the built-in `map` would. Calls start when the results are first iterated."""
        arguments = zip(*map(mapping.blocking_iterable, inputs), strict=False)
        return self.starmap(arguments, kwargs=kwargs, order_outputs=order_outputs, return_exceptions=return_exceptions)

    @immediate
    def starmap(
        self,
        inputs: Iterable[Iterable[Any]] | AsyncIterable[Iterable[Any]],
        *,
        kwargs: Mapping[str, Any] | None = None,
        order_outputs: bool = True,
        return_exceptions: bool = False,
    ) -> Stream[Any]:
        """As `map`, with each input unpacked into arguments."""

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
        **other: object,
    ) -> "Function[P, R]":
        """The same function with other settings, and so with other workers. A mount replaces the one that has its path."""
        _unsupported.check_arguments("with_options()", other)
        options = self._options.updated(
            network_file_systems=network_file_systems,
            volumes=volumes,
            region=region,
            timeout=timeout,
            retries=retries,
            max_containers=max_containers,
            scaledown_window=scaledown_window,
        )
        return Function(self._raw, self.name, self._tag, options, self._app)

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

    def _submit(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> concurrent.futures.Future[Outcome]:
        runner = parent_link.current or (self._app and self._app._run)
        if not runner:
            raise InvalidError(f"cannot call {self.name} remotely: its app is not running; use `with app.run():` or `python -m atoll run`")
        return runner.submit(self, dumps((args, dict(kwargs)), f"the arguments of {self.name}"))


def _import(module: str, file: str, name: str) -> Function[..., Any]:
    original: Function[..., Any] = getattr(importing.load(module, file), name)
    return Function(original._raw, original.name, original._tag, original._options, original._app)
