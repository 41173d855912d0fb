"""Starts the SDK's helper processes."""

import json
import os
import sys

_BOOTSTRAP = "import sys, json; sys.path[:] = json.loads(sys.argv.pop(1)); from {module} import main; main()"


def command(module: str, *arguments: str) -> list[str]:
    """The command that calls `module.main` with this interpreter and this module search path."""
    paths = [os.path.abspath(path) for path in sys.path if isinstance(path, str)]
    return [sys.executable, "-c", _BOOTSTRAP.format(module=module), json.dumps(paths), *arguments]
