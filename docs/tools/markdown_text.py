"""The parts of Markdown that the documentation tools need: fenced blocks, headings and anchors."""

import re
from dataclasses import dataclass

FENCE = re.compile(r"(?P<indent> *)(?P<mark>`{3,}|~{3,})\s*(?P<info>[^`]*)")
HEADING = re.compile(r" {0,3}#{1,6}\s+(.*?)(?:\s+#+)?\s*")


@dataclass(frozen=True)
class Block:
    """A fenced code block. `line` is the number of its opening fence, counted from 1."""

    line: int
    language: str
    code: str
    preceding_line: str


@dataclass(frozen=True)
class Page:
    """A page's code blocks, and its lines with those blocks blanked so that line numbers still match."""

    prose: list[str]
    blocks: list[Block]


def parse(text: str) -> Page:
    """Separates prose from code. Raises ValueError if a fence is never closed."""
    lines = text.splitlines()
    prose = list(lines)
    blocks = []
    start = 0
    while start < len(lines):
        fence = FENCE.fullmatch(lines[start])
        if fence is None:
            start += 1
            continue
        closing = re.compile(rf"\s*{fence['mark']}{fence['mark'][0]}*\s*")
        end = next((i for i in range(start + 1, len(lines)) if closing.fullmatch(lines[i])), None)
        if end is None:
            raise ValueError(f"the code block at line {start + 1} is never closed")
        code = "\n".join(line.removeprefix(fence["indent"]) for line in lines[start + 1 : end])
        language = next(iter(fence["info"].split()), "")
        blocks.append(Block(start + 1, language, code, lines[start - 1].strip() if start else ""))
        prose[start : end + 1] = [""] * (end + 1 - start)
        start = end + 1
    return Page(prose, blocks)


def slug(heading: str) -> str:
    """Returns the anchor that GitHub gives a heading."""
    text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading)
    return re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-")


def anchors(page: Page) -> set[str]:
    """Returns the anchors of all headings. Repeated headings get the suffixes -1, -2 and so on."""
    found: set[str] = set()
    for line in page.prose:
        if heading := HEADING.fullmatch(line):
            base = anchor = slug(heading[1])
            repeats = 0
            while anchor in found:
                repeats += 1
                anchor = f"{base}-{repeats}"
            found.add(anchor)
    return found
