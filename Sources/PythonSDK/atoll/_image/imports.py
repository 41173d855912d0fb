"""`with image.imports():`, for packages that only the image has."""

import ast
import linecache
from types import TracebackType
from typing import Any

# In a worker, the identity of its image.
current = ""
# Workers do not import the main script, so they repeat the imports that failed in it. The image's identity, and the statements.
deferred: list[tuple[str, str]] = []
# In a worker, the names that those statements have bound.
script_globals: dict[str, Any] = {}


class Imports:
    """Suppresses an `ImportError`, except in a worker that has this image."""

    def __init__(self, identity: str) -> None:
        self._identity = identity

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None) -> bool:
        if not isinstance(error, ImportError) or self._identity == current:
            return False
        if traceback is not None and traceback.tb_frame.f_globals.get("__name__") == "__main__":
            deferred.append((self._identity, _statements(traceback.tb_frame.f_code.co_filename, traceback.tb_lineno)))
        return True


def repeat(blocks: list[tuple[str, str]]) -> None:
    for identity, statements in blocks:
        with Imports(identity):
            exec(statements, {}, script_globals)


def _statements(file: str, line: int) -> str:
    """The import statements of the `with` blocks around a line."""
    nodes = ast.walk(ast.parse("".join(linecache.getlines(file))))
    blocks = [node for node in nodes if isinstance(node, ast.With) and node.lineno <= line <= (node.end_lineno or 0)]
    return "\n".join(ast.unparse(each) for block in blocks for each in block.body if isinstance(each, ast.Import | ast.ImportFrom))
