"""Loads a user's module the same way in the app's process and in its workers."""

import importlib
import importlib.util
import os
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

# The files of the modules that the search path does not lead to, by name.
located: dict[str, str] = {}


class _Finder:
    def find_spec(self, name: str, path: object, target: object = None) -> ModuleSpec | None:
        return importlib.util.spec_from_file_location(name, located[name]) if name in located else None


def adopt(modules: dict[str, str]) -> None:
    """Lets a worker unpickle references to the modules that the app's process has `located`."""
    located.update(modules)
    sys.meta_path.insert(0, _Finder())


def load(name: str, file: str) -> ModuleType:
    """Import `name`, from `file` if the module search path does not lead there."""
    if name in sys.modules:
        return sys.modules[name]
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        spec = None
    if spec is not None and spec.origin is not None and os.path.realpath(spec.origin) == os.path.realpath(file):
        return importlib.import_module(name)
    spec = importlib.util.spec_from_file_location(name, file)
    if spec is None or spec.loader is None:
        raise ImportError(f"{file} is not a Python module")
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except BaseException:
        del sys.modules[name]
        raise
    located[name] = file
    return module
