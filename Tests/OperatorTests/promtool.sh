#!/bin/sh
# Prints the path of promtool. Usage: promtool.sh DIRECTORY
# If it is not installed, it is unpacked into DIRECTORY from Debian's prometheus package. Installing that package would start a server.
set -eu
command -v promtool && exit 0
mkdir -p "$1"
cd "$1"
if [ ! -x promtool ]; then
    work=$(mktemp -d "$PWD/unpack.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    (
        cd "$work"
        apt-get -qq download prometheus || { apt-get -qq update && apt-get -qq download prometheus; }
        dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/promtool
    ) >&2
    mv "$work/usr/bin/promtool" promtool
fi
echo "$PWD/promtool"
