#!/bin/sh
# Builds the first release from the git history, once, and prints the path of its program. Usage: build-first-release.sh DIRECTORY
set -eu
commit=308976d
mkdir -p "$1"
directory=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."

if [ ! -d "$directory/source" ]; then
    git cat-file -e "$commit^{commit}" 2>/dev/null || {
        echo "cannot build the first release: commit $commit is not in this checkout; run git fetch --unshallow, or set OLD_ATOLL" >&2
        exit 1
    }
    rm -rf "$directory/unpacking"
    mkdir "$directory/unpacking"
    git archive --output "$directory/source.tar" "$commit"
    tar -xf "$directory/source.tar" -C "$directory/unpacking"
    rm "$directory/source.tar"
    # That commit accepts later versions of its dependencies. Pin those that it was released with.
    sed -i '/\.package(url:/s/from:/exact:/' "$directory/unpacking/Package.swift"
    mv "$directory/unpacking" "$directory/source"
fi
SWIFT_DETERMINISTIC_HASHING=1 swift build --package-path "$directory/source" --scratch-path "$directory/debug" \
    -debug-info-format none --product atoll >&2
./deploy/binary-path.sh "$directory/debug" debug
