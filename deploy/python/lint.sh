#!/bin/sh
# Lints the SDK, its tests, the browser tests, the examples, the CI scripts and this directory. Usage: lint.sh DIRECTORY, where environment.sh has made its environment.
set -eu
tools=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
./deploy/install-packages.sh shellcheck

set -- Sources/PythonSDK Tests/PythonSDKTests Tests/BrowserTests Tests/OperatorTests Tests/MountTests Tests/S3Tests \
    docs/examples deploy/python deploy/ci deploy/dist deploy/s3
"$tools/venv/bin/ruff" check --no-cache "$@"
"$tools/venv/bin/ruff" format --no-cache --diff "$@"
"$tools/venv/bin/mypy" --strict --config-file Sources/PythonSDK/pyproject.toml --cache-dir "$tools/mypy-cache" \
    Sources/PythonSDK/atoll docs/examples deploy/python deploy/ci deploy/dist
# Separately, because deploy/python has a bench.py too.
"$tools/venv/bin/mypy" --strict --cache-dir "$tools/mypy-cache" deploy/s3
shellcheck deploy/python/*.sh deploy/ci/*.sh deploy/test.sh deploy/test-client-package.sh .ci/run deploy/dist/*.sh deploy/dist/debian/p* \
    deploy/build-first-release.sh deploy/container/*.sh deploy/helm/*.sh deploy/helm/atoll/files/*.sh deploy/monitoring/*.sh \
    deploy/s3/*.sh Tests/OperatorTests/fixtures/*.sh
