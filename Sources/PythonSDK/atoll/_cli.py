"""`python -m atoll run FILE.py[::NAME] [OPTION ...]`: runs a file's entrypoint inside its app."""

import argparse
import asyncio
import contextlib
import inspect
import os
import re
import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any

from . import __version__, _output
from ._runtime import importing
from .app import App
from .exception import Error
from .functions import Function

_TYPES: dict[str, type] = {"str": str, "int": int, "float": float, "bool": bool, "Path": Path}
_INTERRUPTED = 130


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m atoll", description="Run Python functions with Atoll's file systems mounted.")
    parser.add_argument("--version", action="version", version=__version__)
    run = parser.add_subparsers(dest="command", required=True).add_parser("run", help="run a file's entrypoint inside its app")
    run.add_argument("-e", "--env", help="environment (default: ATOLL_ENVIRONMENT, else main)")
    run.add_argument("--workspace", help="workspace of the environment (default: ATOLL_WORKSPACE, else default)")
    run.add_argument("-q", "--quiet", action="store_true", help="do not report the start of the app and its workers")
    run.add_argument("target", metavar="FILE.py[::NAME]", help="NAME is an entrypoint or function; needed if the file has several")
    run.add_argument("options", nargs=argparse.REMAINDER, help="the entrypoint's parameters, as --name value; see FILE.py --help")
    arguments = parser.parse_args()
    # As variables, so that they also apply to what the module does while it is imported.
    for name, value in (("ATOLL_ENVIRONMENT", arguments.env), ("ATOLL_WORKSPACE", arguments.workspace)):
        if value is not None:
            os.environ[name] = value
    try:
        with contextlib.nullcontext() if arguments.quiet else _output.enable_output():
            _run(run, arguments.target, arguments.options)
    except KeyboardInterrupt:
        _output.notice("interrupted")
        return _INTERRUPTED
    except Exception as error:
        _report(error)
        return 1
    return 0


def _run(parser: argparse.ArgumentParser, target: str, options: list[str]) -> None:
    file, _, name = target.partition("::")
    if not file.endswith(".py") or not os.path.isfile(file):
        parser.error(f"{file} is not a Python file")
    path = Path(file).absolute()
    sys.argv = [file, *options]
    sys.path.insert(0, str(path.parent))
    stem = re.sub(r"\W", "_", path.stem)
    is_taken = stem in sys.modules or stem in sys.stdlib_module_names
    app, entry = _choose(parser, importing.load(f"{stem}_app" if is_taken else stem, str(path)), file, name)
    raw = entry._raw if isinstance(entry, Function) else entry
    values = vars(_parser_for(raw, f"{parser.prog} {target}").parse_args(options))
    with app.run():
        if isinstance(entry, Function):
            if (result := entry.remote(**values)) is not None:
                print(result)
        elif inspect.iscoroutine(result := entry(**values)):
            asyncio.run(result)


def _choose(parser: argparse.ArgumentParser, module: ModuleType, file: str, name: str) -> tuple[App, Callable[..., Any]]:
    apps = list(dict.fromkeys(value for value in vars(module).values() if isinstance(value, App)))
    entrypoints = {key: (app, raw) for app in apps for key, raw in app._entrypoints.items()}
    functions: dict[str, tuple[App, Callable[..., Any]]] = {each.name: (app, each) for app in apps for each in app._functions}
    choices = {**functions, **entrypoints}
    if not choices:
        parser.error(f"{file} has no @app.local_entrypoint() and no @app.function()")
    if name:
        if (chosen := choices.get(name.rpartition(".")[2])) is None:
            parser.error(f"{file} has no entrypoint or function {name!r}; it has {', '.join(choices)}")
        return chosen
    defaults = entrypoints or functions
    if len(defaults) > 1:
        parser.error(f"{file} has several things to run; choose one: {', '.join(f'{file}::{key}' for key in defaults)}")
    return next(iter(defaults.values()))


def _parser_for(raw: Callable[..., Any], program: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=program, description=inspect.getdoc(raw), allow_abbrev=False)
    for parameter in inspect.signature(raw).parameters.values():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            continue
        flag, kind = f"--{parameter.name.replace('_', '-')}", _type_of(parameter)
        is_required = parameter.default is parameter.empty
        default = None if is_required else parameter.default
        hint = None if default is None else f"default: {default}".replace("%", "%%")
        if kind is bool:
            parser.add_argument(flag, action=argparse.BooleanOptionalAction, default=default, required=is_required)
        elif kind is not None:
            parser.add_argument(flag, type=kind, default=default, required=is_required, help=hint)
        elif is_required:
            parser.error(f"parameter {parameter.name} cannot be an option: annotate it as one of {', '.join(_TYPES)}, or give it a default")
    return parser


def _type_of(parameter: inspect.Parameter) -> type | None:
    """Goes by the annotation's text, because it may be a string whose names cannot be resolved."""
    annotation = parameter.annotation
    if annotation is parameter.empty:
        annotation = str if parameter.default in (None, parameter.empty) else type(parameter.default)
    text = annotation.__name__ if isinstance(annotation, type) else str(annotation)
    names = set(re.findall(r"\w+", re.sub(r"\w+\.", "", text))) - {"Optional", "Union", "None", "NoneType"}
    return _TYPES.get(names.pop()) if len(names) == 1 else None


def _report(error: Exception) -> None:
    """A traceback from the user's first frame on, or one line if the SDK failed before any user code ran."""
    frame = error.__traceback__
    while frame is not None and frame.tb_frame.f_globals.get("__name__", "").partition(".")[0] in ("atoll", "importlib", "contextlib"):
        frame = frame.tb_next
    if frame is None and isinstance(error, Error):
        _output.notice(str(error))
    else:
        traceback.print_exception(type(error), error, frame if frame or isinstance(error, SyntaxError) else error.__traceback__)
