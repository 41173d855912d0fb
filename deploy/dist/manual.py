"""Renders the man page from the program's help."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from program import run

_CLOSING = r""".SH "EXIT STATUS"
0 on success, 1 on failure, 2 for invalid usage or an object that already exists.
.SH FILES
.TP
.I /etc/atoll/node.yaml
Configuration of the node that atoll.service runs.
.TP
.I /var/lib/atoll
Data of that node.
"""


def _escape(text: str) -> str:
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq")
    text = re.sub(r"`([^`]*)`", r"\\fB\1\\fR", text)
    return r"\&" + re.sub(r"[^\x00-\x7f]", lambda match: rf"\[u{ord(match[0]):04X}]", text)


def _discussion(text: str) -> Iterator[str]:
    """Indented lines are examples, and keep their line breaks."""
    for paragraph in filter(None, text.split("\n\n")):
        yield ".PP"
        for line in paragraph.splitlines():
            yield f".RS 2\n{_escape(line.strip())}\n.RE" if line.startswith("  ") else _escape(line)


def _label(argument: dict[str, Any]) -> str:
    names = sorted((("--" if name["kind"] == "long" else "-") + name["name"] for name in argument.get("names", [])), key=len)
    value = "" if argument["kind"] == "flag" else f"<{argument['valueName']}>"
    return f"{', '.join(names)} {value}".strip() + ("..." if argument.get("isRepeating") else "")


def _description(argument: dict[str, Any]) -> str:
    sentences = [argument.get("abstract", ""), argument.get("discussion", "")]
    if values := argument.get("allValues"):
        sentences.append(f"Values: {', '.join(values)}.")
    if default := argument.get("defaultValue"):
        sentences.append(f"Default: {default}.")
    return " ".join(" ".join(sentences).split())


def _usage(arguments: list[dict[str, Any]]) -> Iterator[str]:
    if any(argument.get("names") for argument in arguments):
        yield "[options]"
    for argument in sorted(arguments, key=lambda argument: not argument.get("names")):
        label = ("-- " if argument.get("parsingStrategy") == "postTerminator" else "") + _label(argument).split(", ")[-1]
        if not argument.get("isOptional", True):
            yield label
        elif not argument.get("names"):
            yield f"[{label}]"


def _subcommands(parent: dict[str, Any], path: str) -> Iterator[str]:
    for command in parent.get("subcommands", []):
        if not command.get("shouldDisplay", True) or command["commandName"] == "help":
            continue
        name = f"{path} {command['commandName']}"
        shown = [argument for argument in command.get("arguments", []) if argument.get("shouldDisplay", True)]
        arguments = [argument for argument in shown if not _label(argument).endswith(("--help", "--version"))]
        yield f'.SS "{_escape(" ".join([name, *_usage(arguments)]))}"'
        yield _escape(command.get("abstract", ""))
        yield from _discussion(command.get("discussion", ""))
        for argument in arguments:
            yield f".TP\n.B {_escape(_label(argument))}\n{_escape(_description(argument))}"
        yield from _subcommands(command, name)


def render(program: Path, version: str) -> str:
    root = json.loads(run(program, "--experimental-dump-help"))["command"]
    lines = [f'.TH ATOLL 1 "" "atoll {version}" "User Commands"', ".nh", ".ad l"]
    lines += [".SH NAME", rf"atoll \- {root['abstract'].rstrip('.')}"]
    lines += [".SH SYNOPSIS", r"\fBatoll\fR \fIcommand\fR [\fIoptions\fR]", ".br", r"\fBatoll\fR \-\-help | \-\-version"]
    lines += [".SH DESCRIPTION", *_discussion(root["discussion"]), ".SH COMMANDS", *_subcommands(root, "atoll"), _CLOSING]
    return "\n".join(lines)
