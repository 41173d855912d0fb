"""Classes whose instances live in workers."""

import asyncio
import contextlib
import inspect
import sys
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, replace
from typing import Any

from .. import _fork, _unsupported
from .._runtime import importing
from .._runtime.definition import Wrapper
from .._runtime.options import Options, checked_inputs
from .._runtime.pickling import dumps
from ..exception import InvalidError
from ..functions import Function, _App
from . import marks


@dataclass(frozen=True)
class _Parameter:
    default: object
    init: bool


def parameter(*, default: Any = inspect.Parameter.empty, init: bool = True) -> Any:
    """Declares a keyword argument of the class, as in `size: int = atoll.parameter(default=1)`. Each set of values has its own workers."""
    return _Parameter(default, init)


class Cls(Wrapper):
    """What `@app.cls()` makes of a class. Calling it gives an instance whose marked methods are `Function`s."""

    def __init__(self, raw: type, tag: str, options: Options, app: _App | None) -> None:
        self._raw = raw
        self._tag = tag
        self._app = app
        # In the order of definition, base classes first.
        members = {name: value for base in reversed(raw.__mro__) for name, value in vars(base).items()}
        self._parameters = {name: value for name, value in members.items() if isinstance(value, _Parameter)}
        marked = [marks.of(value) for base in raw.__mro__ for value in vars(base).values()]
        self._has_constructor = members["__init__"] is not object.__init__
        if self._parameters and self._has_constructor:
            raise InvalidError(f"class {raw.__name__} has both parameters and __init__; move the code to an @enter() method")
        if any(each.max_inputs for each in marked):
            raise InvalidError(f"the methods of {raw.__name__} share workers; put @concurrent() on the class, below @app.cls()")
        has_server = any(each.web and each.web.kind == "server" for each in marked)
        self._options = replace(
            options,
            max_workers=1 if has_server else options.max_workers,
            has_exit_hooks=any(each.role == "exit" or each.web for each in marked),
        )

    @staticmethod
    def from_name(app_name: str, name: str, **lookup: object) -> Any:
        """Unsupported. The lookup is lazy, so the first use raises."""
        return _unsupported.placeholder("Cls.from_name()", "lookup")

    def with_options(self, **options: Any) -> "Cls":
        """As `Function.with_options`."""
        return Cls(self._raw, self._tag, self._options.overridden(options), self._app)

    def with_concurrency(self, *, max_inputs: int, target_inputs: int | None = None) -> "Cls":
        _unsupported.check_arguments("with_concurrency()", {"target_inputs": target_inputs})
        return Cls(self._raw, self._tag, replace(self._options, max_inputs=checked_inputs(max_inputs)), self._app)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        bound = self._bind(args, kwargs)
        return Instance(self, bound.args, bound.kwargs)

    def __getattr__(self, name: str) -> Any:
        if name == "with_batching":
            _unsupported.refuse("Cls.with_batching", name)
        if "_raw" not in vars(self) or (name.startswith("__") and name != "__name__"):
            raise AttributeError(name)
        return getattr(self() if name in self._functions() else self._raw, name)

    def __mro_entries__(self, bases: object) -> tuple[type]:
        return (self._raw,)

    def __repr__(self) -> str:
        return f"Cls({self._raw.__name__})"

    def __reduce__(self) -> tuple[Any, ...]:
        """A class at the top level of an imported module is pickled by name, as a function is."""
        module = sys.modules.get(self._raw.__module__)
        original, file = getattr(module, self._raw.__qualname__, None), getattr(module, "__file__", None)
        if module and module.__name__ != "__main__" and file and isinstance(original, Cls) and original._raw is self._raw:
            return _import, (module.__name__, file, self._raw.__qualname__), {"_options": self._options}
        return object.__new__, (Cls,), {**vars(self), "_app": None}

    def _sources(self) -> list[object]:
        return [self._raw]

    def _functions(self) -> dict[str, Any]:
        return marks.members(self._raw, lambda each: each.is_function)

    def _declared_methods(self) -> "list[Method]":
        """The methods of the instance with the default parameters. If a parameter has no default, calling them fails."""
        try:
            instance = self()
        except InvalidError:
            instance = Instance(self, (), {})
        return [Method(instance, name) for name in self._functions()]

    def _signature(self) -> inspect.Signature:
        if self._has_constructor:
            return inspect.signature(self._raw)
        types = {name: kind for base in reversed(self._raw.__mro__) for name, kind in inspect.get_annotations(base).items()}
        new, wanted = inspect.Parameter, [(name, each.default) for name, each in self._parameters.items() if each.init]
        return inspect.Signature(
            [new(name, new.KEYWORD_ONLY, default=value, annotation=types.get(name, new.empty)) for name, value in wanted]
        )

    def _bind(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> inspect.BoundArguments:
        signature = self._signature()
        try:
            bound = signature.bind(*args, **kwargs)
        except TypeError as error:
            raise InvalidError(
                f"cannot create {self._raw.__name__}: {error}; it takes {', '.join(signature.parameters) or 'none'}"
            ) from None
        bound.apply_defaults()
        return bound


class Instance(Wrapper):
    """A class with its arguments. Each process that runs its methods creates its own object from them."""

    def __init__(self, cls: Cls, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        self._cls = cls
        self._args = args
        self._kwargs = kwargs
        self._key = b"".join(dumps(value, f"the parameters of {cls._raw.__name__}") for value in (*args, *kwargs, *kwargs.values()))
        self._lock = _fork.lock()
        self._object: object = None
        self._entering: asyncio.Task[None] | None = None

    def __getattr__(self, name: str) -> Any:
        if "_cls" not in vars(self) or name.startswith("__"):
            raise AttributeError(name)
        if name in self._cls._functions():
            return Method(self, name)
        if name in ("update_autoscaler", "keep_warm"):
            _unsupported.refuse(f"{name}()", name)
        return getattr(self._create() if self._object is None else self._object, name)

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_object": None, "_entering": None}

    def _sources(self) -> list[object]:
        return [self._cls, self._args, self._kwargs]

    def _create(self) -> object:
        cls = self._cls
        bound = cls._bind(self._args, self._kwargs)
        created = cls._raw(*bound.args, **bound.kwargs) if cls._has_constructor else cls._raw()
        for name, each in cls._parameters.items():
            if (value := bound.arguments.get(name, each.default)) is not inspect.Parameter.empty:
                setattr(created, name, value)
        vars(created).update({name: Method(self, name) for name in cls._functions()})
        return created

    def _hooks(self, *roles: str) -> list[Callable[[], Any]]:
        def of_role(role: str) -> dict[str, Any]:
            return marks.members(self._cls._raw, lambda each: each.role == role)

        return [hook.__get__(self._object, self._cls._raw) for role in roles for hook in of_role(role).values()]

    def _enter(self, wait: Callable[[Any], object]) -> None:
        """After a hook fails, the next call starts again with a new object."""
        with self._lock.get():
            if self._object is None:
                self._object = self._create()
                try:
                    for hook in self._hooks("snap", "enter"):
                        if inspect.isawaitable(result := hook()):
                            wait(result)
                except BaseException:
                    self._object = None
                    raise

    async def _enter_on_loop(self) -> None:
        """As `_enter`, for a local call of an `async` method. Concurrent calls wait for the same hooks."""

        async def enter() -> None:
            try:
                self._object = self._create()
                for hook in self._hooks("snap", "enter"):
                    if inspect.isawaitable(result := hook()):
                        await result
            except BaseException:
                self._object = None
                raise
            finally:
                self._entering = None

        if self._object is None and self._entering is None:
            self._entering = asyncio.create_task(enter())
        if self._entering is not None and self._entering is not asyncio.current_task():
            await asyncio.shield(self._entering)


class Method(Function[..., Any]):
    """All methods of an instance have the same settings, and so the same workers."""

    def __init__(self, instance: Instance, name: str) -> None:
        cls = instance._cls
        super().__init__(cls._functions()[name], f"{cls._raw.__name__}.{name}", cls._tag, cls._options, cls._app)
        self._instance = instance
        self._method = name
        self._parameters = instance._key

    def local(self, /, *args: Any, **kwargs: Any) -> Any:
        """The first local call runs the enter hooks here. Exit hooks run only in workers."""

        async def on_loop() -> Any:
            await self._instance._enter_on_loop()
            return await self._target(self._method)(*args, **kwargs)

        async def items_on_loop() -> AsyncIterator[Any]:
            await self._instance._enter_on_loop()
            async with contextlib.aclosing(self._target(self._method)(*args, **kwargs)) as items:
                async for item in items:
                    yield item

        if self._is_async:
            return items_on_loop() if self._marks.is_generator else on_loop()
        self._enter(asyncio.run)
        return self._target(self._method)(*args, **kwargs)

    def __reduce__(self) -> tuple[Any, ...]:
        return object.__new__, (Method,), {**vars(self), "_app": None, "_raw": None}

    def _enter(self, wait: Callable[[Any], object]) -> None:
        self._instance._enter(wait)

    def _exit_hooks(self) -> list[Callable[[], Any]]:
        return self._instance._hooks("exit")

    def _target(self, method: str) -> Callable[..., Any]:
        cls = self._instance._cls
        bound: Callable[..., Any] = cls._functions()[method].__get__(self._instance._object, cls._raw)
        return bound

    def _sources(self) -> list[object]:
        return [self._instance, self._method]

    def _parameter_names(self) -> list[str]:
        return list(self._instance._cls._signature().parameters)


def _import(module: str, file: str, name: str) -> Cls:
    original: Cls = getattr(importing.load(module, file), name)
    return Cls(original._raw, original._tag, original._options, original._app)
