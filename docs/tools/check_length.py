#!/usr/bin/env python3
"""Checks that the start page, the guides and the concepts fit the word limit. Counts as `wc -w` does, code and tables included."""

import argparse
import sys
from pathlib import Path

WORD_LIMIT = 25_000
PAGES = ("docs/start.md", "docs/guides/**/*.md", "docs/concepts/**/*.md")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", nargs="?", type=Path, default=Path(), help="the repository (default: the working directory)")
    root: Path = parser.parse_args().root
    counts: list[tuple[int, Path]] = []
    for pattern in PAGES:
        pages = list(root.glob(pattern))
        if not pages:
            parser.error(f"no page in {root.resolve()} matches {pattern}")
        counts += [(len(page.read_bytes().split()), page) for page in pages]
    total = sum(words for words, _ in counts)
    print(f"start page, guides and concepts: {total:,} of {WORD_LIMIT:,} words")
    if total <= WORD_LIMIT:
        return 0
    print(f"{total - WORD_LIMIT:,} over the limit; merge what repeats, or move look-up material to docs/reference", file=sys.stderr)
    for words, page in sorted(counts, reverse=True)[:5]:
        print(f"{words:7,} {page}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
