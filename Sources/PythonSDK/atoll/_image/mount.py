"""The old way to give a function local files."""

import os
import posixpath
from collections.abc import Callable
from pathlib import Path

from .. import _unsupported
from .._names import PathLike
from .image import Image


class Mount:
    """Deprecated: the `add_local_` methods of `Image`. Each result has image steps, which `mounts=` appends to the function's image."""

    @staticmethod
    def from_local_dir(
        local_path: PathLike, *, remote_path: PathLike | None = None, condition: Callable[[str], bool] | None = None, recursive: bool = True
    ) -> Image:
        _unsupported.deprecated("Mount", "Image.add_local_dir()")
        source = os.path.abspath(os.path.expanduser(local_path))

        def ignore(path: Path) -> bool:
            return (not recursive and len(path.parts) > 1) or (condition is not None and not condition(str(source / path)))

        return Image().add_local_dir(source, posixpath.join("/", remote_path or Path(source).name), ignore=ignore)

    @staticmethod
    def from_local_file(local_path: PathLike, remote_path: PathLike | None = None) -> Image:
        _unsupported.deprecated("Mount", "Image.add_local_file()")
        return Image().add_local_file(local_path, posixpath.join("/", remote_path or ""))

    @staticmethod
    def from_local_python_packages(*module_names: str, **filters: object) -> Image:
        _unsupported.deprecated("Mount", "Image.add_local_python_source()")
        return Image().add_local_python_source(*module_names)

    def __init__(self, *args: object, **kwargs: object) -> None:
        _unsupported.refuse("Mount()", "mount")
