"""Apps: a set of functions, and the lifetime of their workers and anonymous file systems."""

import contextlib
import re
import sys
from collections.abc import Callable, Coroutine, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn, ParamSpec, TypeVar, overload

from . import _names, _output, _unsupported
from ._aio import Context, immediate
from ._binding import Binding, active_runs
from ._process import is_local
from ._runtime import parent_link
from ._runtime.options import Mounts, Options
from ._runtime.run import AppRun
from .client import Client
from .cloud_bucket_mount import CloudBucketMount
from .exception import ExecutionError, InvalidError
from .functions import Function
from .network_file_system import NetworkFileSystem
from .retries import Retries
from .volume import Volume

P = ParamSpec("P")
R = TypeVar("R")
F = TypeVar("F", bound=Callable[..., Any])

# Older spellings of the arguments of `function`.
_RENAMED = {"shared_volumes": "network_file_systems", "concurrency_limit": "max_containers", "container_idle_timeout": "scaledown_window"}
_UNSUPPORTED = frozenset({"cls", "deploy", "include", "server", "spawn_sandbox"})


class _Decorator:
    def __init__(self, app: "App", name: str | None, options: Options) -> None:
        self._app = app
        self._name = name
        self._options = options

    @overload
    def __call__(self, raw: Callable[P, Coroutine[Any, Any, R]]) -> Function[P, R]: ...
    @overload
    def __call__(self, raw: Callable[P, R]) -> Function[P, R]: ...
    def __call__(self, raw: Callable[P, Any]) -> Function[P, Any]:
        if not callable(raw) or isinstance(raw, (type, Function)):
            raise InvalidError(f"@app.function() applies to a plain function, not to {raw!r}")
        name: str = self._name or getattr(raw, "__name__", "function")
        # The same in a worker that imports the module again, and unique even if functions share a name.
        stem = f"{self._app.name}:{getattr(raw, '__module__', '')}:{name}#"
        tag = stem + str(sum(function._tag.startswith(stem) for function in self._app._functions))
        function: Function[P, Any] = Function(raw, name, tag, self._options, self._app)
        self._app._functions.append(function)
        if parent_link.current is not None:
            parent_link.current.bind(function)
        return function


class App:
    """Groups functions. `volumes` are mounted for all of them."""

    def __init__(self, name: str | None = None, *, volumes: Mounts[Volume | CloudBucketMount] | None = None, **other: object) -> None:
        _unsupported.check_arguments("App()", other)
        self.name = None if name is None else _names.check_name(name, "App")
        self._defaults = Options().updated(volumes=volumes)
        self._functions: list[Function[..., Any]] = []
        self._entrypoints: dict[str, Callable[..., Any]] = {}
        self._run: AppRun | None = None
        # The handles that follow the app's cluster and environment, and those of its last run.
        self._following: list[Binding] = []
        self._scope: tuple[str, str] | None = None

    @property
    def app_id(self) -> str | None:
        """The id that `atoll app list` shows, while the app runs in this process."""
        return None if self._run is None else self._run.lease.app_id

    def function(
        self,
        _without_parentheses: None = None,
        *,
        network_file_systems: Mounts[NetworkFileSystem] | None = None,
        volumes: Mounts[Volume | CloudBucketMount] | None = None,
        region: str | Sequence[str] | None = None,
        timeout: float | None = None,
        retries: int | Retries | None = None,
        max_containers: int | None = None,
        scaledown_window: float | None = None,
        name: str | None = None,
        serialized: bool = False,
        **other: Any,
    ) -> _Decorator:
        """Decorator for a function that runs in worker processes, with file systems mounted at the given paths.

        Without `region`, workers are spread over all regions that their volumes allow. `timeout` limits each attempt (default 300 s).
        `max_containers` limits the workers, and `scaledown_window` is how long an idle one is kept (default 60 s).
        `serialized` is accepted but never needed.
        """
        if _without_parentheses is not None:
            raise InvalidError("@app.function needs parentheses: write @app.function()")
        arguments: dict[str, Any] = {
            "network_file_systems": network_file_systems,
            "volumes": volumes,
            "region": region,
            "timeout": timeout,
            "retries": retries,
            "max_containers": max_containers,
            "scaledown_window": scaledown_window,
        }
        for old, new in _RENAMED.items():
            if old in other:
                _unsupported.deprecated(f"{old}=", f"{new}=")
                arguments[new] = other.pop(old)
        if other.pop("allow_cross_region_volumes", None) is not None:
            _unsupported.deprecated("allow_cross_region_volumes=", "region= to choose where workers run; every region is allowed")
        _unsupported.check_arguments("@app.function()", other)
        return _Decorator(self, name, self._defaults.updated(**arguments))

    def local_entrypoint(self, _without_parentheses: None = None, *, name: str | None = None) -> Callable[[F], F]:
        """Decorator for the function that `python -m atoll run FILE.py` calls. Its parameters become command-line options."""
        if _without_parentheses is not None:
            raise InvalidError("@app.local_entrypoint needs parentheses: write @app.local_entrypoint()")

        def register(raw: F) -> F:
            self._entrypoints[name or raw.__name__] = raw
            return raw

        return register

    @immediate
    def run(self, /, *, client: Client | None = None, environment_name: str | None = None, **other: object) -> "Context[App]":
        """Run the app for the length of a `with` block. At its end workers stop, volumes are committed and anonymous data is deleted."""
        _unsupported.check_arguments("app.run()", other)
        return Context(self._running(client, _names.check_environment(environment_name)))

    def __getstate__(self) -> dict[str, Any]:
        """A function may refer to its app, but needs only the attributes."""
        return {**self.__dict__, "_functions": [], "_entrypoints": {}, "_run": None, "_following": [], "_scope": None}

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> NoReturn:
            if name in _UNSUPPORTED:
                _unsupported.refuse(f"App.{name}", name)
            raise AttributeError(f"'App' object has no attribute {name!r}")

    @contextlib.contextmanager
    def _running(self, client: Client | None, environment: str | None) -> Iterator["App"]:
        if not is_local():
            raise InvalidError('cannot run an app in a worker, which imports its module; put app.run() under `if __name__ == "__main__":`')
        if self._run is not None:
            raise InvalidError("the app is already running; `python -m atoll run` starts it before it calls the entrypoint")
        client = (client or Client.from_env())._in_environment(environment)
        self._enter_scope(client)
        run = AppRun(self.name or _script_name(), self._functions, client)
        self._run = run
        active_runs.append(run)
        try:
            run.start()
            yield self
        except BaseException:
            for failure in self._close(run):
                _output.notice(failure)
            raise
        if failures := self._close(run):
            raise ExecutionError("; ".join(failures))

    def _enter_scope(self, client: Client) -> None:
        """Names that an earlier run resolved are looked up again if this run has another cluster or environment."""
        scope = (client._cluster.token, client._resolve_environment(None))
        if scope != self._scope:
            for binding in self._following:
                binding.record = binding.client = None
        self._scope = scope
        bindings = [handle._binding for function in self._functions for handle in function._options.mounts.values()]
        unresolved = [each for each in bindings if each.name and each.record is None and each.client is None]
        self._following = list({id(each): each for each in self._following + unresolved}.values())

    def _close(self, run: AppRun) -> list[str]:
        try:
            return run.close()
        finally:
            self._run = None
            active_runs.remove(run)


class Stub(App):
    """Deprecated: the old name of `App`."""

    def __init__(self, name: str | None = None, *, volumes: Mounts[Volume | CloudBucketMount] | None = None, **other: object) -> None:
        _unsupported.deprecated("Stub", "App")
        super().__init__(name, volumes=volumes, **other)


def _script_name() -> str:
    name = re.sub(r"[^A-Za-z0-9_-]", "-", Path(sys.argv[0]).stem).strip("-_")[:64]
    return name if name and not _names.is_id(name) else "app"
