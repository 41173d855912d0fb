#!/usr/bin/env python3
"""Checks the links of all Markdown pages, and the manual pages that code and scripts name. External URLs are not fetched."""

import argparse
import re
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from urllib.parse import unquote

import markdown_text

CODE = ("Sources", "Tests", "deploy", "docs/tools", "simulations", "Makefile", "Package.swift")
# These tests contain broken references on purpose.
EXEMPT = "docs/tools/test_tools.py"

CODE_SPAN = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.DOTALL)
LINK = re.compile(
    r"""\]\(\s*<?([^\s)>]+)>?(?:\s+"[^"]*")?\s*\)"""  # [text](target "title")
    r"""|^ {0,3}\[[^\]^]+\]: +<?([^\s>]+)"""  # [label]: target
    r"""|\b(?:href|src|srcset)="([^"]+)["]""",
    re.MULTILINE,
)
URL = re.compile(r"[a-z][a-z0-9+.-]*:", re.IGNORECASE)
MANUAL_PATH = re.compile(r"(?<![\w/.-])(?:\.\./)*(docs/[\w./-]+\.md(?:#[\w-]+)?)")


@cache
def anchors_of(path: Path) -> set[str]:
    try:
        return markdown_text.anchors(markdown_text.parse(path.read_text(encoding="utf-8")))
    except ValueError:
        # Reported when the page itself is checked.
        return set()


def problem_with(target: str, folder: Path, page: Path, root: Path) -> str | None:
    """Returns why `target`, relative to `folder`, is broken. A bare anchor refers to `page`."""
    name, _, anchor = (unquote(part) for part in target.partition("#"))
    path = ((root if name.startswith("/") else folder) / name.lstrip("/")).resolve() if name else page
    if not path.is_relative_to(root):
        return "outside the repository"
    if not path.exists():
        return "no such file"
    if anchor and path.suffix == ".md" and anchor not in anchors_of(path):
        return "no such heading"
    return None


def files(root: Path, names: tuple[str, ...]) -> Iterator[Path]:
    for name in names:
        top = root / name
        yield from sorted(path for path in (top, *top.rglob("*")) if path.is_file() and "__pycache__" not in path.parts)


def line_of(match: re.Match[str]) -> int:
    return match.string.count("\n", 0, match.start()) + 1


def page_problems(path: Path, root: Path) -> Iterator[str]:
    try:
        prose = "\n".join(markdown_text.parse(path.read_text(encoding="utf-8")).prose)
    except ValueError as error:
        yield f"{path.relative_to(root)}: {error}"
        return
    prose = CODE_SPAN.sub(lambda span: "code" + "\n" * span[0].count("\n"), prose)
    for link in LINK.finditer(prose):
        target = link[1] or link[2] or link[3]
        if not URL.match(target) and (problem := problem_with(target, path.parent, path, root)):
            yield f"{path.relative_to(root)}:{line_of(link)}: {target}: {problem}"


def code_problems(path: Path, root: Path) -> Iterator[str]:
    for mention in MANUAL_PATH.finditer(path.read_text(encoding="utf-8", errors="replace")):
        if problem := problem_with(mention[1], root, path, root):
            yield f"{path.relative_to(root)}:{line_of(mention)}: {mention[1]}: {problem}"


def problems(root: Path) -> list[str]:
    pages = [*sorted(root.glob("*.md")), *(path for path in files(root, ("docs", *CODE)) if path.suffix == ".md")]
    found = [problem for path in pages for problem in page_problems(path, root)]
    found += [problem for path in files(root, CODE) if path != root / EXEMPT for problem in code_problems(path, root)]
    return list(dict.fromkeys(found))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", nargs="?", type=Path, default=Path(), help="the repository (default: the working directory)")
    root: Path = parser.parse_args().root.resolve()
    if not (root / "docs").is_dir():
        parser.error(f"{root} has no docs directory")
    found = problems(root)
    for problem in found:
        print(problem, file=sys.stderr)
    print(f"broken links: {len(found)}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
