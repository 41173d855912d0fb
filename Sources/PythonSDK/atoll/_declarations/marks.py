"""What decorators such as `@atoll.method()` record on a function or class, for `app.function` and `app.cls` to read."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

ATTRIBUTE = "_atoll_marks"


@dataclass(frozen=True)
class Web:
    kind: Literal["asgi", "wsgi", "fastapi", "server"]
    label: str | None
    requires_proxy_auth: bool
    method: str = "GET"
    docs: bool = False
    port: int = 0
    startup_timeout: float = 0


@dataclass(frozen=True)
class Marks:
    # "snap" is an enter hook that runs before the others.
    role: Literal["method", "snap", "enter", "exit"] | None = None
    web: Web | None = None
    max_inputs: int | None = None
    is_batched: bool = False
    is_generator: bool = False
    # The message of the `UnsupportedError` that a remote call raises.
    refusal: str | None = None

    @property
    def is_function(self) -> bool:
        return self.role == "method" or self.web is not None or self.is_batched


def of(value: object) -> Marks:
    found = getattr(value, ATTRIBUTE, None)
    return found if isinstance(found, Marks) else Marks()


def members(cls: type, is_wanted: Callable[[Marks], bool]) -> dict[str, Any]:
    """In the order of definition, base classes first. As in Modal, only a member with the same kind of decorator overrides one."""
    return {name: value for base in reversed(cls.__mro__) for name, value in vars(base).items() if is_wanted(of(value))}
