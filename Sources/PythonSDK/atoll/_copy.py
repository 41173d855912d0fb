"""`Volume.copy_files`: the rules of `cp`, within one session."""

import posixpath
import uuid
from collections.abc import Sequence

from . import _names
from ._api import errors
from ._api.files import Files
from ._api.session import Session
from .exception import InvalidError


class Copy:
    """Unlike `cp`, it creates missing directories, because a volume that is not mounted has no other way to make one."""

    def __init__(self, sources: Sequence[_names.PathLike], target: _names.PathLike, recursive: bool) -> None:
        if not isinstance(sources, Sequence) or isinstance(sources, (str, bytes)) or not sources:
            raise InvalidError("invalid src_paths: expected a list of one or more paths")
        self._sources = list(dict.fromkeys((_names.normal_path(path), _name_in_target(path)) for path in sources))
        self._target = _names.normal_path(target)
        self._needs_directory = len(sources) > 1 or _names.path_text(target).endswith(("/", "/."))
        self._recursive = recursive

    def stage(self, files: Files, session: Session) -> None:
        # Looked up first, or a missing source could be mistaken for a directory made below.
        sources = [(path, name, self._is_directory(session, path)) for path, name in self._sources]
        session.perform("make_directory", path=self._target if self._needs_directory else posixpath.dirname(self._target), parents=True)
        is_into = _type(session, self._target) == "dir"
        copied_files: dict[str, str] = {}
        for source, name, is_directory in sources:
            destination = _names.normal_path(f"{self._target}/{name}") if is_into else self._target
            subject = f"copy {source!r} to {destination!r} in {files.record.label}"
            if f"{destination}/".startswith(f"{source.rstrip('/')}/"):
                raise InvalidError(f"cannot {subject}: the destination is the source or is inside it")
            if not is_directory and copied_files.setdefault(destination, source) != source:
                raise InvalidError(f"cannot {subject}: {copied_files[destination]!r} is copied there too")
            if _type(session, destination) != "dir":
                session.copy(source, destination, recursive=is_directory)
            elif is_directory:
                _merge(files, session, source, destination)
            else:
                raise errors.about_path("is_a_directory", destination)

    def _is_directory(self, session: Session, path: str) -> bool:
        kind = _type(session, path)
        if kind is None:
            raise errors.about_path("not_found", path)
        if kind == "dir" and not self._recursive:
            raise errors.about_path("is_a_directory", path, "pass recursive=True")
        return kind == "dir"


def _merge(files: Files, session: Session, source: str, destination: str) -> None:
    """The cluster copies a directory only to a free name, so the entries are moved out of a scratch copy, which is never committed."""
    scratch = f"/.copy-{uuid.uuid4().hex}"
    session.copy(source, scratch, recursive=True)
    pending = [(scratch, destination)]
    while pending:
        origin, directory = pending.pop()
        for path, attributes in list(files.walk(origin, 1, session=session)):
            target = posixpath.join(directory, posixpath.basename(path))
            is_directory, existing = attributes["type"] == "dir", _type(session, target, follow_links=False)
            if existing is not None and is_directory != (existing == "dir"):
                raise errors.about_path("not_a_directory" if is_directory else "is_a_directory", target)
            if existing == "dir":
                pending.append((path, target))
            else:
                session.perform("rename", source=path, target=target)
    session.remove(scratch, recursive=True)


def _name_in_target(source: _names.PathLike) -> str:
    """Empty for `directory/.`, which means the directory's entries."""
    return "" if _names.path_text(source).rstrip("/").endswith("/.") else posixpath.basename(_names.normal_path(source))


def _type(session: Session, path: str, *, follow_links: bool = True) -> str | None:
    found = session.stat(path, follow_links=follow_links)
    return None if found is None else str(found["type"])
