#!/bin/sh
# Lints the Python code and the shell scripts. Usage: lint.sh DIRECTORY, where python-environment.sh has made its environment.
set -eu
tools=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
./deploy/install-packages.sh shellcheck

set -- Sources/PythonSDK Tests/PythonSDKTests Tests/BrowserTests Tests/OperatorTests Tests/MountTests Tests/S3Tests Tests/Kubernetes \
    docs/examples Tests/Benchmarks Tests/CI deploy/dist deploy/release.py
"$tools/venv/bin/ruff" check --no-cache "$@"
"$tools/venv/bin/ruff" format --no-cache --diff "$@"
"$tools/venv/bin/mypy" --strict --config-file Sources/PythonSDK/pyproject.toml --cache-dir "$tools/mypy-cache" \
    Sources/PythonSDK/atoll docs/examples Tests/Benchmarks Tests/CI deploy/dist deploy/release.py
shellcheck .ci/run Tests/CI/*.sh Tests/S3Tests/*.sh Tests/OperatorTests/*.sh Tests/OperatorTests/*/*.sh deploy/dist/debian/p* \
    deploy/*.sh deploy/container/*.sh deploy/helm/*.sh deploy/helm/atoll/files/*.sh Tests/Kubernetes/cluster/*.sh Tests/MountTests/*.sh
