"""Compares the output that a page shows with the output of a run. Words must agree; quantities, identifiers and spacing may differ.

In the page's output, `…` stands for any text within a line, and a line of only `…` for any number of lines. A page may omit the notices
of a request that waits, because any command prints them on a slow machine.
"""

import re

ELLIPSIS = "…"
UNITS = r"[KMGTP]i?B|kB|B|bytes?|ns|µs|us|ms|s|min|h|d"
IDENTIFIER = re.compile(r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-f]{7,}\b|\b[0-9A-Za-z]{20,}\b")
QUANTITY = re.compile(rf"\d+(?:[.,]\d+)*(?: ?(?:{UNITS})\b)?")
# The shape of such a notice.
WAITING = re.compile(r".+; at most # more")


def shape(line: str) -> str:
    return " ".join(QUANTITY.sub("#", IDENTIFIER.sub("#", line)).split())


def lines_of(text: str) -> list[str]:
    return [shape(line) for line in text.splitlines() if line.strip()]


def line_matches(shown: str, printed: str) -> bool:
    pattern = ".*".join(re.escape(part.strip()) for part in shown.split(ELLIPSIS))
    return re.fullmatch(pattern, printed) is not None


def past_notices(consumed: set[int], actual: list[str]) -> set[int]:
    """Adds the counts that also pass over the notices which follow."""
    counts = set(consumed)
    for index, line in enumerate(actual):
        if index in counts and WAITING.fullmatch(line):
            counts.add(index + 1)
    return counts


def difference(shown: str, printed: str) -> str | None:
    """Returns the first way in which `printed` differs in shape from `shown`, or None."""
    expected, actual = lines_of(shown), lines_of(printed)
    if all(line == ELLIPSIS for line in expected):
        return "the page shows no text to compare"
    # The numbers of printed lines that the shown lines so far can account for.
    consumed = past_notices({0}, actual)
    for line in expected:
        if line == ELLIPSIS:
            consumed = set(range(min(consumed), len(actual) + 1))
            continue
        matched = {count + 1 for count in consumed if count < len(actual) and line_matches(line, actual[count])}
        consumed = past_notices(matched, actual)
        if not consumed:
            return f"no printed line at this place has the shape `{line}`"
    return None if len(actual) in consumed else f"the page omits the line `{actual[max(consumed)]}`"
