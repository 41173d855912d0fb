#!/usr/bin/env python3
"""Warns if the prose of the pages for users exceeds the word limit. Tables count; fenced blocks of code or output do not."""

import argparse
import sys
from pathlib import Path

import markdown_text

WORD_LIMIT = 48_000
PAGES = ("docs/start.md", "docs/guides/**/*.md", "docs/concepts/**/*.md", "docs/reference/**/*.md")
# These grow with the number of commands and routes.
EXEMPT = ("docs/reference/cli.md", "docs/reference/http-api.md")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", nargs="?", type=Path, default=Path(), help="the repository (default: the working directory)")
    root: Path = parser.parse_args().root
    counts: list[tuple[int, Path]] = []
    for pattern in PAGES:
        pages = list(root.glob(pattern))
        if not pages:
            parser.error(f"no page in {root.resolve()} matches {pattern}")
        for page in pages:
            if page.relative_to(root).as_posix() in EXEMPT:
                continue
            try:
                prose = markdown_text.parse(page.read_text(encoding="utf-8")).prose
            except ValueError as error:
                parser.error(f"cannot count the words of {page}: {error}")
            counts.append((sum(len(line.split()) for line in prose if not line.lstrip().startswith("<!--")), page))
    total = sum(words for words, _ in counts)
    print(f"start page, concepts, guides and reference: {total:,} of {WORD_LIMIT:,} words")
    if total > WORD_LIMIT:
        advice = "delete what repeats another page, --help or a docstring, but keep examples and whole sentences"
        print(f"warning: {total - WORD_LIMIT:,} over the limit; {advice}", file=sys.stderr)
        for words, page in sorted(counts, reverse=True)[:5]:
            print(f"{words:7,} {page}", file=sys.stderr)


if __name__ == "__main__":
    main()
