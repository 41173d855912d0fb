#!/bin/sh
# Installs the programs that check and render the container files into DIRECTORY/bin. Needs micromamba. Usage: container-tools.sh DIRECTORY
set -eu
mkdir -p "$1"
tools=$(cd "$1" && pwd)
"$(dirname "$0")/../../deploy/install-packages.sh" bubblewrap iproute2 openssl python3-venv xz-utils

conda="kubernetes-helm=4.2.0 docker-compose=5.5.1"
python="kubernetes-validate==1.37.0"
[ "$conda $python" != "$(cat "$tools/installed.txt" 2>/dev/null)" ] || exit 0
command -v micromamba >/dev/null || {
    echo "cannot install helm and docker-compose: micromamba is missing; install it and run this again" >&2
    exit 1
}
rm -rf "${tools:?}/bin" "$tools/conda" "$tools/venv"
# shellcheck disable=SC2086
micromamba create --quiet --yes --prefix "$tools/conda" --override-channels --channel conda-forge $conda
python3 -m venv "$tools/venv"
# shellcheck disable=SC2086
"$tools/venv/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: $python
mkdir "$tools/bin"
ln -s ../conda/bin/helm ../conda/bin/docker-compose ../venv/bin/kubernetes-validate "$tools/bin"
echo "$conda $python" >"$tools/installed.txt"
