"""Patterns in the syntax of .dockerignore."""

import fnmatch
import os
import posixpath
from collections.abc import Callable, Sequence
from pathlib import Path


class FilePatternMatcher:
    """True for a relative path if it or a parent matches. The last matching pattern decides, and a leading `!` excludes."""

    def __init__(self, *pattern: str) -> None:
        self._patterns = [each.strip() for each in pattern if each.strip()]
        self._file: Path | None = None

    @classmethod
    def from_file(cls, file_path: str | os.PathLike[str]) -> "FilePatternMatcher":
        """The file has one pattern a line, and is read at first use."""
        matcher = cls()
        matcher._file = Path(file_path).absolute()
        return matcher

    @property
    def patterns(self) -> list[str]:
        if self._file is not None:
            self._patterns = [line.strip() for line in self._file.read_text().splitlines() if line.strip() and not line.startswith("#")]
            self._file = None
        return self._patterns

    def can_prune_directories(self) -> bool:
        """Whether everything in a matching directory matches."""
        return not any(pattern.startswith("!") for pattern in self.patterns)

    def __call__(self, file_path: Path) -> bool:
        for pattern in reversed(self.patterns):
            if _matches_prefix(posixpath.normpath(pattern.removeprefix("!")).strip("/").split("/"), Path(file_path).parts):
                return not pattern.startswith("!")
        return False

    def __invert__(self) -> Callable[[Path], bool]:
        return lambda path: not self(path)


def _matches_prefix(parts: Sequence[str], names: Sequence[str]) -> bool:
    if not parts or not names:
        return not parts
    if parts[0] == "**":
        return any(_matches_prefix(parts[1:], names[skipped:]) for skipped in range(len(names)))
    return fnmatch.fnmatchcase(names[0], parts[0].replace("[^", "[!")) and _matches_prefix(parts[1:], names[1:])
