#!/usr/bin/env python3
"""Runs the README, the start page and every guide with run_start.py. Fails if one of them shows no output.

A page chooses its options with a line such as `<!-- check: --checkout --venv --timeout 900 -->`. A page with `--long` runs only if
ATOLL_TEST_LONG is 1, or if it is named.
"""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import markdown_text
import page_script

PAGES = ("README.md", "docs/start.md", "docs/guides/*.md")


def check(page: Path, arguments: argparse.Namespace) -> bool:
    try:
        parsed = markdown_text.parse(page.read_text(encoding="utf-8"))
        if not any(step.output for step in page_script.steps_of(parsed)):
            raise ValueError("it shows the output of no command")
    except ValueError as error:
        print(f"{page}: {error}", file=sys.stderr)
        return False
    words = [word for line in map(page_script.directive_of, parsed.prose) if line.startswith("check:") for word in line.split()[1:]]
    if "--long" in words and not arguments.pages and os.environ.get("ATOLL_TEST_LONG") != "1":
        print(f"{page}: runs in the long tier")
        return True
    expansions = {"--long": [], "--checkout": ["--checkout", "."], "--venv": ["--venv", arguments.venv]}
    options = [option for word in words for option in expansions.get(word, [word])] + (["--update"] if arguments.update else [])
    command = [sys.executable, str(Path(__file__).with_name("run_start.py")), arguments.atoll, "--page", str(page), *options]
    start = time.monotonic()
    run = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    shown = run.stdout if run.returncode or arguments.pages else "".join(run.stdout.splitlines(keepends=True)[-1:])
    print(f"{shown.rstrip()} ({time.monotonic() - start:.0f} s)", flush=True)
    return run.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("atoll", help="the program to put on PATH as `atoll`")
    parser.add_argument("pages", nargs="*", type=Path, help="run only these pages, and show all that they print")
    parser.add_argument("--venv", default=".build/sdk/venv", help="the virtual environment of the pages that ask for one")
    parser.add_argument("--update", action="store_true", help="replace output that differs with what was printed")
    parser.add_argument("--jobs", type=int, default=1, help="pages to run at a time (default: 1)")
    arguments = parser.parse_intermixed_args()
    pages = arguments.pages or [page for pattern in PAGES for page in sorted(Path().glob(pattern))]
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(lambda page: check(page, arguments), pages))
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
