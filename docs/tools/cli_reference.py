#!/usr/bin/env python3
"""Generates the command reference from the program's help. The part of the page above the marker is written by hand."""

import argparse
import difflib
import json
import re
import subprocess
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import markdown_text

MARKER = "<!-- Everything below is generated from the program's help by `make docs`. -->"
# An option that this many commands share, with the same help, is described only once.
COMMON_FROM = 10
BUILT_IN = {"--help", "--version"}


@dataclass(frozen=True)
class Argument:
    """A positional argument (without names), a flag (without a value) or an option."""

    names: tuple[str, ...]
    value: str
    description: str
    optional: bool
    repeating: bool
    after_terminator: bool
    hidden: bool

    def usage(self) -> str:
        text = " ".join([*self.names[-1:], self.value]).strip() + ("..." if self.repeating else "")
        text = f"-- {text}" if self.after_terminator else text
        return f"[{text}]" if self.optional else text

    def item(self) -> str:
        label = f"{', '.join(self.names)} {self.value}".strip()
        return wrap(f"- `{label}`: {self.description}" if self.description else f"- `{label}`", indent="  ")


@dataclass(frozen=True)
class Command:
    name: str
    abstract: str
    discussion: str
    aliases: list[str]
    arguments: list[Argument]
    subcommands: list["Command"]

    def leaves(self) -> Iterator["Command"]:
        if not self.subcommands:
            yield self
        for subcommand in self.subcommands:
            yield from subcommand.leaves()


def escape(text: str) -> str:
    """Joins lines, and escapes Markdown outside code spans."""
    parts = re.split(r"(`[^`]*`)", " ".join(text.split()))
    return "".join(part if i % 2 else re.sub(r"[\\*<\[]|(?<![^\W_])_", r"\\\g<0>", part) for i, part in enumerate(parts))


def wrap(text: str, indent: str = "") -> str:
    # A line must not start with a word that Markdown reads as a list marker, heading or quote.
    glued = re.sub(r" (?=(?:[-+#]|\d+[.)]) |>)", "\0", text)
    return textwrap.fill(glued, 140, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False).replace("\0", " ")


def discussion_paragraph(text: str) -> str:
    """A line followed by indented lines introduces examples, which become a code block."""
    heading, _, examples = text.partition("\n")
    if not examples.startswith("  "):
        return wrap(escape(text))
    return f"{wrap(escape(heading))}\n\n```sh\n{textwrap.dedent(examples)}\n```"


def read_argument(dump: dict[str, Any]) -> Argument:
    names = sorted((("--" if name["kind"] == "long" else "-") + name["name"] for name in dump.get("names", [])), key=len)
    sentences = [escape(dump.get(key, "")) for key in ("abstract", "discussion")]
    if dump.get("allValues"):
        sentences.append(f"Values: {', '.join(f'`{value}`' for value in dump['allValues'])}.")
    if dump.get("defaultValue"):
        sentences.append(f"Default: `{dump['defaultValue']}`.")
    repeating = dump.get("isRepeating", False)
    if repeating and names and "repeatable" not in " ".join(sentences).lower():
        sentences.append("Repeatable.")
    return Argument(
        names=tuple(names),
        value="" if dump["kind"] == "flag" else f"<{dump['valueName']}>",
        description=" ".join(filter(None, sentences)),
        optional=dump.get("isOptional", True),
        repeating=repeating,
        after_terminator=dump.get("parsingStrategy") == "postTerminator",
        hidden=not dump.get("shouldDisplay", True),
    )


def read_command(dump: dict[str, Any], name: str) -> Command:
    arguments = [read_argument(argument) for argument in dump.get("arguments", [])]
    visible = [inner for inner in dump.get("subcommands", []) if inner.get("shouldDisplay", True) and inner["commandName"] != "help"]
    return Command(
        name=name,
        abstract=dump.get("abstract", ""),
        discussion=dump.get("discussion", ""),
        aliases=dump.get("aliases", []),
        arguments=[argument for argument in arguments if BUILT_IN.isdisjoint(argument.names)],
        subcommands=[read_command(inner, f"{name} {inner['commandName']}".strip()) for inner in visible],
    )


def section(command: Command, level: int, common: list[Argument]) -> Iterator[str]:
    """Yields the paragraphs for a command and its subcommands."""
    yield f"{'#' * level} atoll {command.name}"
    yield wrap(escape(command.abstract) + "".join(f" Alias: `{alias}`." for alias in command.aliases))
    arguments = [argument for argument in command.arguments if not argument.hidden]
    if not command.subcommands:
        options = ["[OPTIONS]"] if any(argument.names and argument.optional for argument in arguments) else []
        required = [argument.usage() for argument in arguments if argument.names and not argument.optional]
        positional = [argument.usage() for argument in arguments if not argument.names]
        yield f"```text\n{' '.join(['atoll', command.name, *options, *required, *positional])}\n```"
    yield from (discussion_paragraph(paragraph) for paragraph in command.discussion.split("\n\n"))
    items = [argument.item() for argument in arguments if argument not in common and (argument.names or argument.description)]
    if shared := [f"`{argument.names[-1]}`" for argument in common if argument in arguments]:
        items.append(f"- [Common options](#common-options): {', '.join(shared)}")
    yield "\n".join(items)
    for subcommand in command.subcommands:
        yield from section(subcommand, level + 1, common)


def option_index(commands: list[Command]) -> Iterator[str]:
    """Yields the closing table. Tests/ProcessTests/HelpTests.swift reads its heading and its first and third columns."""
    yield "## Every option"
    yield "This index includes options that exist only for tests and are hidden from `--help`."
    rows = ["| Command | Details | Options |", "|---|---|---|"]
    for command in commands:
        names = " ".join(f"`{name}`" for argument in command.arguments for name in argument.names)
        rows.append(f"| `{command.name}` | [help](#{markdown_text.slug(f'atoll {command.name}')}) | {names} |")
    yield "\n".join(rows)


def render(root: Command) -> str:
    leaves = list(root.leaves())
    uses = Counter(argument for command in leaves for argument in command.arguments if argument.names and not argument.hidden)
    common = [argument for argument, count in uses.most_common() if count >= COMMON_FROM]
    rows = ["| Command | Purpose |", "|---|---|"]
    for command in root.subcommands:
        purpose = escape(command.abstract).replace("|", "\\|")
        rows.append(f"| [`{command.name}`](#{markdown_text.slug(f'atoll {command.name}')}) | {purpose} |")
    paragraphs = ["## Commands", "\n".join(rows), "## Common options", "\n".join(argument.item() for argument in common)]
    paragraphs += [paragraph for command in root.subcommands for paragraph in section(command, 2, common)]
    return "\n\n".join(filter(None, [*paragraphs, *option_index(leaves)])) + "\n"


def generate(atoll: Path, current: str) -> str:
    introduction, marker, _ = current.partition(MARKER)
    if not marker:
        raise ValueError(f"the page lacks the line {MARKER}")
    dump = subprocess.run([atoll.resolve(), "--experimental-dump-help"], stdout=subprocess.PIPE, timeout=60, check=True).stdout
    return f"{introduction}{MARKER}\n\n{render(read_command(json.loads(dump)['command'], ''))}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", type=Path, help="the program")
    parser.add_argument("--page", type=Path, default=Path("docs/reference/cli.md"))
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if the page is out of date")
    arguments = parser.parse_args()
    page: Path = arguments.page
    try:
        current = page.read_text(encoding="utf-8")
        wanted = generate(arguments.atoll, current)
    except (OSError, ValueError, KeyError, subprocess.SubprocessError) as error:
        print(f"cannot generate {page}: {error}", file=sys.stderr)
        return 1
    if current == wanted:
        print(f"{page} is up to date")
    elif arguments.check:
        sys.stderr.writelines(difflib.unified_diff(current.splitlines(True), wanted.splitlines(True), str(page), "the program's help", n=1))
        print(f"{page} is out of date; run `make docs`", file=sys.stderr)
        return 1
    else:
        page.write_text(wanted, encoding="utf-8")
        print(f"wrote {page}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
