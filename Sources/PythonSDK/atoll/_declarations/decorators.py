"""The decorators that go below `@app.function()` and `@app.cls()`, or on methods."""

import inspect
from collections.abc import Callable
from dataclasses import replace
from typing import Any, TypeVar

from .. import _unsupported
from .._runtime.options import checked_inputs, checked_seconds
from ..exception import InvalidError
from . import marks

T = TypeVar("T")

_HTTP_METHODS = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS")


def method(_bare: None = None, *, is_generator: bool | None = None, **other: object) -> Callable[[Callable[..., Any]], Any]:
    """Makes a method a `Function` of its instance."""
    return _marker("method", _bare, other, role="method", is_generator=bool(is_generator))


def enter(_bare: None = None, *, snap: bool = False) -> Callable[[T], T]:
    """The method runs once in each worker, before its first call. Those with `snap` run first."""
    return _marker("enter", _bare, {}, role="snap" if snap else "enter")


def exit(_bare: None = None) -> Callable[[T], T]:
    """The method runs when a worker stops, before the final commit of its volumes."""
    return _marker("exit", _bare, {}, role="exit")


def concurrent(_bare: None = None, *, max_inputs: int | None = None, target_inputs: int | None = None) -> Callable[[T], T]:
    """A worker runs up to `max_inputs` calls at once: on threads, or as tasks if they are `async`. They share its mounts."""
    limit = None if _bare is not None else checked_inputs(target_inputs if max_inputs is None else max_inputs)
    return _marker("concurrent", _bare, {"target_inputs": max_inputs and target_inputs}, max_inputs=limit)


def batched(_bare: None = None, *, max_batch_size: int = 1, wait_ms: int = 0) -> Callable[[Callable[..., Any]], Any]:
    """The function takes and returns lists, and its callers pass single items. Every batch has one item."""
    return _marker("batched", _bare, {"max_batch_size": max_batch_size, "wait_ms": wait_ms}, is_batched=True)


def asgi_app(_bare: None = None, *, label: str | None = None, requires_proxy_auth: bool = False, **other: object) -> Callable[[T], T]:
    """Serves the ASGI application that the function returns."""
    return _marker("asgi_app", _bare, other, web=marks.Web("asgi", label, requires_proxy_auth))


def wsgi_app(_bare: None = None, *, label: str | None = None, requires_proxy_auth: bool = False, **other: object) -> Callable[[T], T]:
    """Serves the WSGI application that the function returns."""
    return _marker("wsgi_app", _bare, other, web=marks.Web("wsgi", label, requires_proxy_auth))


def fastapi_endpoint(
    _bare: None = None,
    *,
    method: str = "GET",
    label: str | None = None,
    docs: bool = False,
    requires_proxy_auth: bool = False,
    **other: object,
) -> Callable[[T], T]:
    """Serves the function as the route `/` of a FastAPI application."""
    if str(method).upper() not in _HTTP_METHODS:
        raise InvalidError(f"invalid method {method!r}: expected one of {', '.join(_HTTP_METHODS)}")
    return _marker("fastapi_endpoint", _bare, other, web=marks.Web("fastapi", label, requires_proxy_auth, method.upper(), docs))


def web_endpoint(_bare: None = None, **options: Any) -> Callable[[T], T]:
    """Deprecated: `fastapi_endpoint`."""
    _unsupported.deprecated("@web_endpoint()", "@fastapi_endpoint()")
    return fastapi_endpoint(_bare, **options)


def web_server(
    port: int, *, startup_timeout: float = 5.0, label: str | None = None, requires_proxy_auth: bool = False, **other: object
) -> Callable[[T], T]:
    """The function starts a server on 127.0.0.1:`port` and returns. The endpoint's connections are forwarded to it."""
    if not isinstance(port, int) or not 1 <= port <= 65_535:
        raise InvalidError(f"invalid port {port!r}: expected 1 to 65535, as in @web_server(8000)")
    web = marks.Web("server", label, requires_proxy_auth, port=port, startup_timeout=checked_seconds("startup_timeout", startup_timeout))
    return _marker("web_server", None, other, web=web)


def _marker(name: str, bare: object, hints: dict[str, object], **changes: Any) -> Callable[[T], T]:
    if bare is not None:
        raise InvalidError(f"@{name} needs parentheses and keyword arguments: write @{name}()")
    _unsupported.check_arguments(f"@{name}()", hints, stacklevel=4)

    def mark(target: T) -> T:
        if not (inspect.isfunction(inspect.unwrap(target)) if callable(target) else False) and not (
            name == "concurrent" and isinstance(target, type)
        ):
            raise InvalidError(f"@{name}() applies to a plain function, not to {target!r}; put it below @app.function() or @app.cls()")
        present = marks.of(target)
        if (present.role or present.web) and changes.keys() & {"role", "web"}:
            raise InvalidError(f"@{name}() cannot be combined with another method, hook or web decorator; write two functions")
        setattr(target, marks.ATTRIBUTE, replace(present, **changes))
        return target

    return mark
