"""Starts the SDK's helper processes."""

import json
import os
import sys

_BOOTSTRAP = "import sys, json; sys.path[:] = json.loads(sys.argv.pop(1)){own}; from {module} import main; main()"


def command(module: str, *arguments: str, python: str | None = None, search_path: list[str] | None = None) -> list[str]:
    """The command that calls `module.main`, by default with this interpreter and this module search path."""
    paths = [os.path.abspath(path) for path in search_path or sys.path if isinstance(path, str)]
    if python in (None, sys.executable):
        return [sys.executable, "-c", _BOOTSTRAP.format(module=module, own=""), json.dumps(paths), *arguments]
    # The interpreter's own entries include those of its .pth files. The caller may have found the SDK through an import hook.
    paths.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    return [str(python), "-c", _BOOTSTRAP.format(module=module, own=" + sys.path[1:]"), json.dumps(paths), *arguments]
