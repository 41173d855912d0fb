#!/bin/sh
# Makes a virtual environment with the SDK, installed from a wheel of this checkout, and all that its tests and examples need.
# Usage: python-environment.sh DIRECTORY
set -eu
mkdir -p "$1"
venv=$(cd "$1" && pwd)/venv
cd "$(dirname "$0")/../.."
./deploy/install-packages.sh python3-venv

pip() { "$venv/bin/pip" install --quiet --disable-pip-version-check "$@"; }
# uv takes a fraction of pip's processor time. It does not read pip's configuration, so pip remains for machines that need a mirror.
install() { "$venv/bin/uv" pip install --quiet --no-cache --python "$venv/bin/python" "$@" || pip "$@"; }
wanted=$(cat Tests/CI/requirements.txt docs/tools/requirements.txt docs/examples/requirements.txt Sources/PythonSDK/pyproject.toml)
if [ "$wanted" != "$(cat "$venv/installed.txt" 2>/dev/null)" ] || ! "$venv/bin/pytest" --version >/dev/null 2>&1; then
    # Debian's Python is built with profile-guided optimisation, unlike most that come before it in PATH.
    /usr/bin/python3 -m venv --clear "$venv"
    pip uv
    install -r Tests/CI/requirements.txt -r docs/examples/requirements.txt './Sources/PythonSDK[web,cron,dotenv]'
    printf '%s\n' "$wanted" >"$venv/installed.txt"
else
    install --no-deps --force-reinstall ./Sources/PythonSDK
fi
