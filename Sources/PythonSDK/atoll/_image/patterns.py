"""Patterns in the syntax of .dockerignore."""

import contextlib
import functools
import os
import posixpath
import re
from collections.abc import Callable
from pathlib import Path, PurePosixPath

_TOKEN = re.compile(r"\*\*/?|\\.|\[(?:\\.|[^\]])*\]|.", re.DOTALL)
_WILDCARDS = {"*": "[^/]*", "?": "[^/]", "**": "(?:.*/)?", "**/": "(?:.*/)?"}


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
            lines = [line.strip() for line in self._file.read_text("utf-8").splitlines()]
            self._patterns, self._file = [line for line in lines if line and not _is_only_a_comment(line)], None
        return self._patterns

    def can_prune_directories(self) -> bool:
        """Whether everything in a matching directory matches."""
        return not any(_parsed(pattern)[0] for pattern in self.patterns)

    def __call__(self, file_path: Path) -> bool:
        path = PurePosixPath(posixpath.normpath(file_path))
        candidates = [str(each) for each in (path, *path.parents) if each.name]
        for is_exclusion, expression in map(_parsed, reversed(self.patterns)):
            if any(map(expression.fullmatch, candidates)):
                return not is_exclusion
        return False

    def __invert__(self) -> Callable[[Path], bool]:
        return lambda path: not self(path)


def _is_only_a_comment(line: str) -> bool:
    """Modal takes a line that begins with `#` as a pattern. A real comment matches no file, but need not be a valid one."""
    with contextlib.suppress(ValueError):
        _parsed(line)
        return False
    return line.startswith("#")


@functools.lru_cache(maxsize=4096)
def _parsed(pattern: str) -> tuple[bool, re.Pattern[str]]:
    """Whether the pattern is an exclusion, and the paths that it names."""
    is_exclusion = pattern.startswith("!")
    text = pattern.removeprefix("!").strip()
    text = text and posixpath.normpath(text).strip("/")
    if not is_exclusion and text.startswith("!"):
        is_exclusion, text = True, text[1:]
    tokens = _TOKEN.findall(text)
    if (is_exclusion and not tokens) or "[" in tokens:
        raise ValueError(f"invalid ignore pattern {pattern!r}")
    is_plain = [len(token) == 1 and token not in "*?]" for token in tokens]
    parts = [re.escape(token) if plain else _WILDCARDS.get(token, token) for token, plain in zip(tokens, is_plain, strict=True)]
    # Elsewhere `**` stands for whole directories. Here it also matches part of a name, as in `**.log` and `tmp**`.
    if tokens[:1] == ["**"] and all(is_plain[1:]):
        parts[0] = ".*"
    if tokens[-1:] == ["**"]:
        parts[-1] = ".*"
    try:
        return is_exclusion, re.compile("".join(parts), re.DOTALL)
    except re.error as error:
        raise ValueError(f"invalid ignore pattern {pattern!r}: {error}") from None
