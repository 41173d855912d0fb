#!/usr/bin/env python3
"""Checks that the hand-written pages for users fit the word limit. Counts as `wc -w` does, code and tables included."""

import argparse
import sys
from pathlib import Path

WORD_LIMIT = 48_000
PAGES = ("docs/start.md", "docs/guides/**/*.md", "docs/concepts/**/*.md", "docs/reference/**/*.md")
# These grow with the number of commands and routes.
EXEMPT = ("docs/reference/cli.md", "docs/reference/http-api.md")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", nargs="?", type=Path, default=Path(), help="the repository (default: the working directory)")
    root: Path = parser.parse_args().root
    counts: list[tuple[int, Path]] = []
    for pattern in PAGES:
        pages = list(root.glob(pattern))
        if not pages:
            parser.error(f"no page in {root.resolve()} matches {pattern}")
        counts += [(len(page.read_bytes().split()), page) for page in pages if page.relative_to(root).as_posix() not in EXEMPT]
    total = sum(words for words, _ in counts)
    print(f"start page, concepts, guides and reference: {total:,} of {WORD_LIMIT:,} words")
    if total <= WORD_LIMIT:
        return 0
    print(f"{total - WORD_LIMIT:,} over the limit; delete what repeats another page, --help or a docstring", file=sys.stderr)
    for words, page in sorted(counts, reverse=True)[:5]:
        print(f"{words:7,} {page}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
