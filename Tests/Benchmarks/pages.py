"""Saves the results of one program on one machine, and writes them between the markers of docs/benchmarks.md and the README."""

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from harness import Failure, Report, paragraphs

BENCHMARKS, README = "docs/benchmarks.md", "README.md"
BLOCK = re.compile(r"^<!-- bench: ([a-z0-9-]+) -->\n(?:(?!<!-- /?bench\b).*\n)*<!-- /bench -->$", re.MULTILINE)


@dataclass(frozen=True)
class Origin:
    """Figures may share a page only if all of this is equal."""

    #: As `atoll --version` prints it.
    version: str
    program_sha256: str
    machine: str
    #: Distinguishes machines with the same description. It appears on no page.
    host: str


@dataclass
class Results:
    origin: Origin
    #: By part.
    reports: dict[str, Report] = field(default_factory=dict)

    @staticmethod
    def load(path: Path) -> "Results":
        saved = json.loads(path.read_text())
        return Results(Origin(**saved["origin"]), {part: Report(**report) for part, report in saved["reports"].items()})

    def save(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_suffix(".new")
        draft.write_text(json.dumps(asdict(self), indent=1))
        draft.replace(path)


def results_to_extend(path: Path, origin: Origin) -> Results | None:
    """The results that a partial run adds to, or None if the saved ones are of another program or machine."""
    saved = Results.load(path) if path.exists() else Results(origin)
    return saved if saved.origin == origin else None


def fill(text: str, blocks: Mapping[str, str], page: str) -> str:
    """Replaces every block, so that none can keep the figures of an earlier run."""
    marked = BLOCK.findall(text)
    if sorted(marked) != sorted(blocks) or len(re.findall(r"<!-- /?bench\b", text)) != 2 * len(marked):
        raise Failure(f"cannot write {page}: it must have one pair of markers for each of {sorted(blocks)}, and has {sorted(marked)}")
    return BLOCK.sub(lambda block: f"<!-- bench: {block[1]} -->\n\n{blocks[block[1]]}\n\n<!-- /bench -->", text)


def write_pages(root: Path, results: Results, required: Sequence[str], optional: Sequence[str]) -> None:
    """Writes both pages, or neither. An optional part has one block, with the part's name."""
    if missing := [part for part in required if part not in results.reports]:
        raise Failure(f'the pages are unchanged, because parts are missing; add them with `make bench PARTS="{" ".join(missing)}"`')
    parts = [part for part in (*required, *optional) if part in results.reports]
    run = f"`make bench` measured Atoll {results.origin.version} on this machine:\n{results.origin.machine}."
    blocks = {"run": run} | {part: f"This run left the part out. `make bench PARTS={part}` adds it." for part in optional}
    for part in parts:
        blocks |= results.reports[part].blocks
    headline = paragraphs(*(results.reports[part].headline for part in parts), run)
    pages = {BENCHMARKS: blocks, README: {"headline": headline}}
    texts = {page: fill((root / page).read_text(encoding="utf-8"), content, page) for page, content in pages.items()}
    for page, text in texts.items():
        (root / page).write_text(text, encoding="utf-8")
