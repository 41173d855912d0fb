#!/bin/sh
# Lints the files of this directory. Usage: lint.sh DIRECTORY, where Tests/CI/python-environment.sh has made its environment.
set -eu
tools=$(cd "$1" && pwd)
cd "$(dirname "$0")"
../../deploy/install-packages.sh shellcheck

"$tools/venv/bin/ruff" check --no-cache .
"$tools/venv/bin/ruff" format --no-cache --diff .
"$tools/venv/bin/mypy" --strict --cache-dir "$tools/mypy-cache" .
shellcheck ./*.sh setup/*.sh
