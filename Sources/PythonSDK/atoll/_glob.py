"""Glob patterns over absolute paths."""

import fnmatch
import itertools


class Pattern:
    """`*` matches within one name, and a component `**` matches any number of names. Other characters match themselves."""

    def __init__(self, text: str) -> None:
        self._parts = text.strip("/").split("/")
        literal = list(itertools.takewhile(lambda part: "*" not in part, self._parts))
        # Every match is at most `depth` levels below `root`.
        self.root = "/" + "/".join(literal)
        self.depth = None if "**" in self._parts else len(self._parts) - len(literal)
        # A final `**` means everything below, not the path before it.
        if self._parts[-1] == "**":
            self._parts.append("*")

    def matches(self, path: str) -> bool:
        names = path.strip("/").split("/")
        # The numbers of leading names that the components so far can match.
        reached = {0}
        for part in self._parts:
            if part == "**":
                reached = set(range(min(reached), len(names) + 1))
            else:
                escaped = part.replace("[", "[[]").replace("?", "[?]")
                reached = {count + 1 for count in reached if count < len(names) and fnmatch.fnmatchcase(names[count], escaped)}
            if not reached:
                return False
        return len(names) in reached
