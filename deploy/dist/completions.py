"""Generates the shell completions, without the commands that would make them invalid."""

import re
from pathlib import Path

from program import run

# To the argument parser, these are single commands with a space in their name, which it writes into the scripts unquoted.
_TWO_WORDS = "mount (?:stats|profile)"


def render(program: Path, shell: str) -> str:
    script = run(program, "--generate-completion-script", shell).removeprefix("#!/bin/bash\n")
    function = rf"^_atoll_{_TWO_WORDS}\(\) \{{\n(?s:.*?)^\}}\n"
    list_entry = rf"^ *'{_TWO_WORDS}:.*\n|^complete .* -fa '{_TWO_WORDS}'.*\n"
    script = re.sub(f"{function}|{list_entry}", "", script, flags=re.MULTILINE)
    script = re.sub(r"compgen -W '[^']*'", lambda words: re.sub(f" {_TWO_WORDS}", "", words[0]), script)
    return re.sub(rf"\|{_TWO_WORDS}", "", script)
