#!/bin/sh
# Lints the files of this directory. Usage: lint.sh DIRECTORY, where ruff and mypy are installed and keep their caches.
set -eu
mkdir -p "$1"
tools=$(cd "$1" && pwd)
cd "$(dirname "$0")"
../../deploy/install-packages.sh python3-venv shellcheck

if ! cmp -s requirements.txt "$tools/installed.txt" || ! "$tools/venv/bin/mypy" --version >/dev/null 2>&1; then
    python3 -m venv --clear "$tools/venv"
    "$tools/venv/bin/pip" install --quiet --disable-pip-version-check -r requirements.txt
    cp requirements.txt "$tools/installed.txt"
fi

"$tools/venv/bin/ruff" check --no-cache .
"$tools/venv/bin/ruff" format --no-cache --diff .
"$tools/venv/bin/mypy" --strict --cache-dir "$tools/mypy-cache" .
shellcheck ./*.sh
