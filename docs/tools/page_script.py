"""Turns a page into a shell script, and compares what it printed with the page. docs/contributing.md lists the directives."""

import re
import shlex
from dataclasses import dataclass, replace
from pathlib import Path

import markdown_text
import output_shape
import terminal

DIRECTIVE = re.compile(r"\s*<!-- (.*) -->\s*")
BLOCK_DIRECTIVE = re.compile(r"not run|not output|repeat|exit \d+|file: .+")
REPEAT_SECONDS = 120


@dataclass(frozen=True)
class Step:
    line: int
    command: str
    status: int = 0
    repeats: bool = False
    output: markdown_text.Block | None = None


def directive_of(line: str) -> str:
    found = DIRECTIVE.fullmatch(line)
    return found[1] if found else ""


def step_for(block: markdown_text.Block, directive: str) -> Step:
    command = block.code
    if block.language == "python":
        program = f"example_{block.line}.py"
        command = f"printf '%s\\n' {shlex.quote(block.code)} > {program}\npython3 {program}"
    status = int(directive.removeprefix("exit ")) if directive.startswith("exit ") else 0
    return Step(block.line, command, status, repeats=directive == "repeat")


def steps_of(page: markdown_text.Page) -> list[Step]:
    """Returns the page's steps in order. Raises ValueError for a misplaced directive, and for output that no step produces."""
    blocks = {block.line: block for block in page.blocks}
    steps: list[Step] = []
    # The index of the step that a `text` block would belong to.
    printer: int | None = None
    for number, line in enumerate(page.prose, start=1):
        if (directive := directive_of(line)).startswith("run: "):
            steps.append(Step(number, directive.removeprefix("run: ")))
        elif BLOCK_DIRECTIVE.fullmatch(directive) and number + 1 in blocks:
            pass
        elif directive and not directive.startswith(("check:", "bench: ", "/bench")):
            raise ValueError(f"line {number}: `{directive}` is not a directive, or is not directly above a block")
        if (block := blocks.get(number)) is None:
            continue
        directive = directive_of(block.preceding_line)
        if directive.startswith("file: "):
            steps.append(Step(number, f"printf '%s\\n' {shlex.quote(block.code)} > {directive.removeprefix('file: ')}"))
        elif block.language in ("sh", "python"):
            printer = None if directive == "not run" else len(steps)
            steps += [] if printer is None else [step_for(block, directive)]
        elif block.language == "text" and directive != "not output":
            if printer is None:
                raise ValueError(f"line {number}: this output belongs to no block that runs")
            steps[printer], printer = replace(steps[printer], output=block), None
    if not steps:
        raise ValueError("no `sh` or `python` block to run")
    return steps


def script_for(name: Path, steps: list[Step], answers: int, finished: Path) -> str:
    """Returns the commands, for a `terminal.Terminal`. They create `finished` last, so that an early `exit 0` is noticed."""
    lines = ["set -e"]
    for step in steps:
        lines.append(f"printf '\\n== %s\\n' {shlex.quote(f'{name}:{step.line}')}")
        # `set -e` ignores a failure on the left of `&&`; the status of a block's last command is checked regardless.
        group = f"{terminal.START}\n{{\n{step.command}\n(exit $?)\n}}"
        end = f"{terminal.END} {step.line} && read -r -u {answers} PAGE_MATCHES"
        if step.repeats:
            lines.append(f"PAGE_END=$((SECONDS + {REPEAT_SECONDS}))")
            lines.append(f'until {group} && {end} && [ "$PAGE_MATCHES" = yes ]; do [ "$SECONDS" -lt "$PAGE_END" ]; sleep 0.5; done')
        elif step.status:
            lines += ["PAGE_STATUS=0", f"{group} || PAGE_STATUS=$?", f'[ "$PAGE_STATUS" = {step.status} ]', end]
        else:
            lines += [group, end]
    return "\n".join([*lines, f": > {shlex.quote(str(finished))}", ""])


class Comparison:
    """Collects the output blocks that disagree with the run. `shown_as` has the page's name for each of the run's directories."""

    def __init__(self, steps: list[Step], shown_as: dict[str, str]) -> None:
        self.shown = {step.line: step.output for step in steps if step.output}
        self.shown_as = shown_as
        self.stale: dict[markdown_text.Block, str] = {}

    def accept(self, line: int, printed: str) -> bool:
        if (block := self.shown.get(line)) is None:
            return True
        for path, name in self.shown_as.items():
            printed = printed.replace(path, name)
        self.stale.pop(block, None)
        if output_shape.difference(block.code, printed):
            self.stale[block] = printed
        # No output matches an empty block, so repeating its command would not help.
        return block not in self.stale or not block.code.strip()

    def failure(self) -> str | None:
        reasons = (
            f"the output at line {block.line} differs: {output_shape.difference(block.code, printed)}"
            for block, printed in self.stale.items()
        )
        return "; ".join(reasons) or None

    def update(self, page: Path) -> None:
        """Replaces the blocks that disagree with what was printed."""
        lines = page.read_text(encoding="utf-8").splitlines()
        for block in sorted(self.stale, key=lambda block: -block.line):
            indent = lines[block.line - 1].partition("`")[0]
            end = next(index for index in range(block.line, len(lines)) if lines[index].strip() == "```")
            lines[block.line : end] = [(indent + line).rstrip() for line in self.stale.pop(block).strip("\n").splitlines()]
        page.write_text("\n".join([*lines, ""]), encoding="utf-8")
