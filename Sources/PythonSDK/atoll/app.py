"""Apps: a set of functions, and the lifetime of their workers and anonymous file systems."""

import contextlib
import inspect
import re
import sys
from collections.abc import Callable, Collection, Coroutine, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar, overload

from . import _names, _output, _unsupported
from ._aio import Context, immediate
from ._binding import Binding, active_runs
from ._declarations import marks
from ._declarations.classes import Cls
from ._image.image import Image
from ._image.recipe import build_functions
from ._process import is_local
from ._runtime import parent_link
from ._runtime.options import Mounts, Options
from ._runtime.run import AppRun
from ._serving.schedule import Cron, Period
from .client import Client
from .cloud_bucket_mount import CloudBucketMount
from .exception import ExecutionError, InvalidError
from .functions import Function
from .network_file_system import NetworkFileSystem
from .retries import Retries
from .secret import Secret
from .volume import Volume

P = ParamSpec("P")
R = TypeVar("R")
F = TypeVar("F", bound=Callable[..., Any])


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
        if not callable(raw) or isinstance(raw, (type, Function, Cls)):
            raise InvalidError(f"@app.function() applies to a plain function, not to {raw!r}")
        name: str = self._name or getattr(raw, "__name__", "function")
        marked = marks.of(raw)
        if marked.role is not None:
            raise InvalidError(f"{name} is marked as a method or hook; remove @app.function(), and put @app.cls() on its class")
        if self._options.schedule is not None and marked.web is not None:
            raise InvalidError(f"the web endpoint {name} cannot have a schedule; schedule another function")
        if self._options.schedule is not None or (marked.web is not None and marked.web.kind != "fastapi"):
            try:
                inspect.signature(raw).bind()
            except TypeError:
                raise InvalidError(f"{name} is called without arguments; give its parameters defaults") from None
        function: Function[P, Any] = Function(raw, name, self._app._new_tag(raw, name), _with_marks(self._options, raw), self._app)
        self._app._register(function)
        return function


class Server(Function[..., Any]):
    """What the app keeps of an `@app.server()` or `@http_server()` class."""


class App:
    """Groups functions. All of them get `volumes` and `secrets`, and `image` is their default."""

    def __init__(
        self,
        name: str | None = None,
        *,
        image: Image | None = None,
        secrets: Collection[Secret] | None = None,
        volumes: Mounts[Volume | CloudBucketMount] | None = None,
        include_source: bool = True,
        **other: object,
    ) -> None:
        _unsupported.check_arguments("App()", other)
        self.name = None if name is None else _names.check_name(name, "App")
        self._defaults = Options().updated(image=image, secrets=secrets, volumes=volumes)
        self._included: list[App] = []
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
        image: Image | None = None,
        env: Mapping[str, str | None] | None = None,
        secrets: Collection[Secret] | None = None,
        schedule: Period | Cron | None = None,
        **other: Any,
    ) -> _Decorator:
        """Decorator for a function that runs in worker processes, with file systems mounted at the given paths.

        Without `region`, workers are spread over all regions that their volumes allow. `timeout` limits each attempt (default 300 s).
        `max_containers` limits the workers, and `scaledown_window` is how long an idle one is kept (default 60 s).
        `serialized` is accepted but never needed. `schedule` applies under `python -m atoll serve`.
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
            "image": image,
            "env": env,
            "secrets": secrets,
            "schedule": schedule,
        }
        return _Decorator(self, name, self._defaults.declared("@app.function()", arguments | other))

    def cls(self, _without_parentheses: None = None, **options: Any) -> Callable[[type], Cls]:
        """Decorator for a class whose marked methods run in workers. It takes the arguments of `function`, except `name` and `schedule`."""
        if _without_parentheses is not None:
            raise InvalidError("@app.cls needs parentheses: write @app.cls()")
        declared = self._defaults.declared("@app.cls()", options)
        if declared.schedule is not None:
            raise InvalidError("a class cannot have a schedule; schedule a function that calls its method")

        def register(raw: type) -> Cls:
            if not isinstance(raw, type):
                raise InvalidError(f"@app.cls() applies to a class, not to {raw!r}")
            cls = Cls(raw, self._new_tag(raw, raw.__name__), _with_marks(declared, raw), self)
            for method in cls._declared_methods():
                self._register(method)
            if not cls._functions() and (refusal := marks.of(raw).refusal):
                self._register_server(raw, declared, refusal)
            return cls

        return register

    def server(
        self,
        _without_parentheses: None = None,
        *,
        image: Image | None = None,
        volumes: Mounts[Volume | CloudBucketMount] | None = None,
        **ignored: object,
    ) -> Callable[[type], Any]:
        """The server never starts, and using it raises `UnsupportedError`. The app creates its volumes and runs its build functions."""
        if _without_parentheses is not None:
            raise InvalidError("@app.server needs parentheses: write @app.server()")
        declared = self._defaults.updated(image=image, volumes=volumes)

        def register(raw: type) -> Any:
            what = f"the @app.server() class {raw.__name__}"
            self._register_server(raw, declared, _unsupported.message(what, "server"))
            return _unsupported.placeholder(what, "server")

        return register

    def include(self, /, other_app: "App", inherit_tags: bool = True) -> "App":
        """Run the functions that another app has now as part of this one."""
        added = [function for function in other_app._functions if function not in self._functions]
        tags = {function._tag for function in self._functions}
        if clashes := [function.name for function in added if function._tag in tags]:
            raise InvalidError(f"both apps have a function {clashes[0]}; give the apps different names")
        self._functions.extend(added)
        self._included += [other_app, *other_app._included]
        return self

    def local_entrypoint(self, _without_parentheses: None = None, *, name: str | None = None) -> Callable[[F], F]:
        """Decorator for the function that `python -m atoll run FILE.py` calls. Its parameters become command-line options."""
        if _without_parentheses is not None:
            raise InvalidError("@app.local_entrypoint needs parentheses: write @app.local_entrypoint()")

        def register(raw: F) -> F:
            self._entrypoints[name or raw.__name__] = raw
            return raw

        return register

    @immediate
    def run(
        self, /, *, name: str | None = None, client: Client | None = None, environment_name: str | None = None, **other: object
    ) -> "Context[App]":
        """Run the app for the length of a `with` block. At its end workers stop, volumes are committed and anonymous data is deleted."""
        _unsupported.check_arguments(
            "app.run()", {key: value for key, value in other.items() if value or key not in ("detach", "interactive")}
        )
        return Context(self._running(client, _names.check_environment(environment_name), name and _names.check_name(name, "App")))

    def __getstate__(self) -> dict[str, Any]:
        """A function may refer to its app, but needs only the attributes."""
        return {**self.__dict__, "_functions": [], "_included": [], "_entrypoints": {}, "_run": None, "_following": [], "_scope": None}

    if not TYPE_CHECKING:
        lookup = _unsupported.placeholder("App.lookup()", "lookup")
        __getattr__ = _unsupported.members(
            "deploy get_dashboard_url get_tags info logs registered_classes registered_entrypoints registered_functions "
            "registered_web_endpoints sandboxes set_tags spawn_sandbox stats stop"
        )

    def _new_tag(self, raw: object, name: str) -> str:
        """The same in a worker that imports the module again, and unique even if functions share a name."""
        stem = f"{self.name}:{getattr(raw, '__module__', '')}:{name}#"
        return stem + str(sum(function._tag.startswith(stem) for function in self._functions))

    def _register_server(self, raw: type, declared: Options, refusal: str) -> None:
        options = replace(declared, image=build_functions(declared.image), secrets=(), buckets={}, refusal=refusal)
        self._register(Server(raw, raw.__name__, self._new_tag(raw, raw.__name__), options, self))

    def _register(self, function: Function[..., Any]) -> None:
        self._functions.append(function)
        if parent_link.current is not None:
            parent_link.current.bind(function)

    @contextlib.contextmanager
    def _running(self, client: Client | None, environment: str | None, name: str | None = None, first_port: int = 0) -> Iterator["App"]:
        if not is_local():
            raise InvalidError('cannot run an app in a worker, which imports its module; put app.run() under `if __name__ == "__main__":`')
        if any(app._run is not None for app in (self, *self._included)):
            raise InvalidError("the app is already running; `python -m atoll run` starts it before it calls the entrypoint")
        client = (client or Client.from_env())._in_environment(environment)
        self._enter_scope(client)
        run = AppRun(name or self.name or _script_name(), self._functions, client)
        for app in (self, *self._included):
            app._run = run
        active_runs.append(run)
        try:
            run.start(first_port)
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
            for app in (self, *self._included):
                app._run = None
            active_runs.remove(run)


class Stub(App):
    """Deprecated: the old name of `App`."""

    def __init__(self, name: str | None = None, *, volumes: Mounts[Volume | CloudBucketMount] | None = None, **other: Any) -> None:
        _unsupported.deprecated("Stub", "App")
        super().__init__(name, volumes=volumes, **other)


def _with_marks(options: Options, raw: object) -> Options:
    marked = marks.of(raw)
    return replace(options, max_inputs=marked.max_inputs or options.max_inputs, refusal=marked.refusal or options.refusal)


def _script_name() -> str:
    name = re.sub(r"[^A-Za-z0-9_-]", "-", Path(sys.argv[0]).stem).strip("-_")[:64]
    return name if name and not _names.is_id(name) else "app"
