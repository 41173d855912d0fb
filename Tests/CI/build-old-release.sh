#!/bin/sh
# Builds an earlier release from the git history, once, and prints the path of its program. Usage: build-old-release.sh COMMIT DIRECTORY
set -eu
commit=$1
mkdir -p "$2"
directory=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."

if [ ! -d "$directory/source" ]; then
    git cat-file -e "$commit^{commit}" 2>/dev/null || {
        echo "cannot build the release $commit: it is not in this checkout; run git fetch --unshallow" >&2
        exit 1
    }
    rm -rf "$directory/unpacking"
    mkdir "$directory/unpacking"
    git archive --output "$directory/source.tar" "$commit"
    tar -xf "$directory/source.tar" -C "$directory/unpacking"
    rm "$directory/source.tar"
    # The first release accepts later versions of its dependencies. Pin those that it was released with.
    sed -i '/\.package(url:/s/from:/exact:/' "$directory/unpacking/Package.swift"
    mv "$directory/unpacking" "$directory/source"
fi
SWIFT_DETERMINISTIC_HASHING=1 swift build --package-path "$directory/source" --scratch-path "$directory/debug" \
    -debug-info-format none --product atoll >&2
./deploy/binary-path.sh "$directory/debug" debug
