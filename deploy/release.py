#!/usr/bin/env python3
"""Copies the release number from Release.swift to the files that need it as a literal."""

import argparse
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCE = "Sources/Base/Primitives/Release.swift"
NUMBER = r"(\d+\.\d+\.\d+)"

#: Each file, and the pattern of the text before its copies.
COPIES = {
    "Sources/PythonSDK/atoll/__init__.py": '^__version__ = "',
    "deploy/container/Dockerfile": "atoll:",
    "deploy/container/compose.yaml": "atoll:",
    "deploy/helm/atoll/Chart.yaml": '^appVersion: "',
    "deploy/helm/atoll-csi/Chart.yaml": '^appVersion: "',
    "docs/guides/install.md": "atoll[-_:]",
    "docs/guides/kubernetes.md": "atoll:",
}
#: A chart's own version can be ahead of the release. It is never lowered, because Helm orders charts by it.
MINIMUMS = {name: "^version: " for name in COPIES if name.endswith("/Chart.yaml")}


def find(name: str, prefix: str) -> list[re.Match[str]]:
    matches = list(re.finditer(prefix + NUMBER, (ROOT / name).read_text(encoding="utf-8"), re.MULTILINE))
    if not matches:
        sys.exit(f"cannot find a release number after {prefix!r} in {name}; restore it, or update deploy/release.py")
    return matches


def parts(number: str) -> list[int]:
    return [int(part) for part in number.split(".")]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if a copy is stale")
    is_check: bool = parser.parse_args().check
    release = find(SOURCE, 'static let number = "')[0][1]
    stale = [(name, match) for name, prefix in COPIES.items() for match in find(name, prefix) if match[1] != release]
    stale += [(name, match) for name, prefix in MINIMUMS.items() for match in find(name, prefix) if parts(match[1]) < parts(release)]
    # From the end of each file, so that a longer number does not move the copies that remain.
    for name, match in sorted(stale, key=lambda copy: (copy[0], -copy[1].start())):
        if is_check:
            line = match.string.count("\n", 0, match.start()) + 1
            print(f"{name}:{line}: has {match[1]}, but the release is {release}; run deploy/release.py", file=sys.stderr)
        else:
            text = (ROOT / name).read_text(encoding="utf-8")
            (ROOT / name).write_text(text[: match.start(1)] + release + text[match.end(1) :], encoding="utf-8")
    return 1 if is_check and stale else 0


if __name__ == "__main__":
    sys.exit(main())
