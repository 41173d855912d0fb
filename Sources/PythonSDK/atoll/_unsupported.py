"""Warnings and errors for the parts of Modal's API that Atoll ignores, deprecates or lacks."""

import importlib
import warnings
from collections.abc import Callable, Mapping
from typing import Any, NoReturn

from ._process import is_local
from .exception import DeprecationError, ResourceHintWarning, UnsupportedError

# These only size, place or label a container.
_RESOURCE_HINTS = frozenset(
    "buffer_containers cloud cpu custom_domains enable_memory_snapshot ephemeral_disk experimental_options gpu i6pn "  # noqa: SIM905
    "keep_warm max_batch_size memory min_containers nonpreemptible routing_region scaleup_window tags target_inputs wait_ms".split()
)
_ALTERNATIVES = {
    "secret": "Atoll stores no secrets, so set environment variables or use Secret.from_dict()",
    "image": "pass the image to a function, and it is built when the app starts",
    "mount mounts copy_local_dir copy_local_file": "use Image.add_local_dir() or Image.add_local_file()",
    "app deploy detach runner serving": "keep the app running with `python -m atoll serve FILE.py`",
    "lookup": "there are no deployed apps, so import the function and add its app with app.include()",
    "sandbox sandboxes spawn_sandbox sandboxsnapshot probe container_process stream_type io_streams": (
        "start the program with subprocess in a function, or with `atoll run`"
    ),
    "server http_server sessioned forward tunnel": "use @atoll.web_server(port), which serves on loopback",
    "proxy block_network outboundpolicy outboundroute": "workers use this machine's network, so configure its firewall or proxy",
    "restrict_modal_access allow_pickle": "workers are not isolated, so run untrusted code in a container with a scoped token",
    "requires_proxy_auth": "check a token in the endpoint, or put an authenticating proxy in front of it",
    "cluster clustered": "workers run on one machine, so use map() or spawn()",
    "interact interactive": "debug the function with .local()",
    "autoscaler update_autoscaler keep_warm": "use with_options(max_containers=..., scaledown_window=...)",
    "config environment environments workspace": "use the ATOLL_ variables and `atoll environment`",
    "cloud schedulerplacement scheduler_placement": "pass region=",
    "client": "use Client(endpoint, token)",
    "with_batching": "pass a list to the function",
    "current_function_call_id current_input_id": "pass an id as an argument",
    "functioncall": "spawn each input, and use get() or FunctionCall.gather()",
    "function": "workers print to the app's output, and `atoll app list` counts them",
    "web_parameters": "an endpoint serves the class's defaults, so make the value an argument of the method",
    "concurrent_bucket": "pass read_only=True, or write to the bucket in a function that runs one call at a time",
    "container_app": "name the object, as in Dict.from_name(), and use it as a global variable",
    "build": "images are built when the app starts, so use Image.run_function() for work that must come first",
    "oidc_auth_role_arn": "pass access keys in secret=",
}
_ADVICE = {name: advice for names, advice in _ALTERNATIVES.items() for name in names.split()}
_warned_hints: set[str] = set()


def deprecated(old: str, new: str, stacklevel: int = 3) -> None:
    # Every worker that imports the module would repeat the warning.
    if is_local():
        warnings.warn(f"{old} is deprecated; use {new}", DeprecationError, stacklevel=stacklevel)


def message(what: str, name: str) -> str:
    return (
        f"{what} is not supported; {_ADVICE.get(name.lower(), 'remove it: Atoll provides storage and runs functions as local processes')}"
    )


def refuse(what: str, name: str) -> NoReturn:
    raise UnsupportedError(message(what, name))


def check_arguments(caller: str, arguments: Mapping[str, object], stacklevel: int = 3) -> None:
    """Warn once about each resource hint in `arguments`, and refuse anything else."""
    for name in arguments:
        if name not in _RESOURCE_HINTS:
            refuse(f"argument {name!r} of {caller}", name)
    new = [name for name, value in arguments.items() if value and name not in _warned_hints]
    if new and is_local():
        _warned_hints.update(new)
        text = f"ignoring {', '.join(new)}: workers are processes on this machine and share its resources"
        warnings.warn(text, ResourceHintWarning, stacklevel=stacklevel)


def optional(module: str, purpose: str, package: str | None = None) -> Any:
    """Import a dependency of one of the SDK's extras."""
    try:
        return importlib.import_module(module)
    except ImportError as error:
        raise UnsupportedError(f"cannot {purpose}: {error}; run `pip install {package or module}`") from None


def members(names: str) -> Callable[[object, str], NoReturn]:
    """The `__getattr__` of a class that lacks these members of Modal's."""

    def missing(self: object, name: str) -> NoReturn:
        owner = type(self).__name__
        if name in names.split():
            refuse(f"{owner}.{name}", name if name in _ADVICE else owner)
        raise AttributeError(f"{owner!r} object has no attribute {name!r}")

    return missing


class _Placeholder(type):
    _topic: str

    def __call__(cls, *args: object, **kwargs: object) -> NoReturn:
        refuse(cls.__name__, cls._topic)

    def __getattr__(cls, name: str) -> object:
        if name.startswith("_"):
            raise AttributeError(name)
        # These lookups are lazy in Modal, so programs make them while they are imported.
        if name == "from_name" and cls._topic.lower() in ("proxy", "server"):
            return lambda *args, **kwargs: cls
        refuse(cls.__name__, name if name in _ADVICE and cls._topic not in _ADVICE else cls._topic)


def placeholder(what: str, topic: str) -> Any:
    """A class that a program may import, and name in annotations and `except` clauses. Any other use raises `UnsupportedError`."""
    return _Placeholder(what, (Exception,), {"_topic": topic})
