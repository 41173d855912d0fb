#!/bin/sh
# Checks that the Swift on PATH is the one in .swift-version. Another patch release gets a warning, and so does any version with ANY_SWIFT=1.
set -eu
wanted=$(cat "$(dirname "$0")/../.swift-version")
fail() {
    echo "cannot build Atoll: $1" >&2
    echo "Install Swift $wanted from https://www.swift.org/install/linux/ and add its usr/bin to PATH, or run: swiftly install $wanted" >&2
    exit 1
}

swift=$(command -v swift) || fail "swift is not on PATH"
if ! output=$(swift --version 2>&1); then
    case $output in
        *"error while loading shared libraries"*) ;;
        *) fail "$swift does not run: $output" ;;
    esac
    # `make packages` has yet to install the driver's libraries. The compiler itself needs fewer.
    output=$(PATH=$(dirname "$(realpath "$swift")"):$PATH swift-frontend --version 2>&1) || {
        echo "warning: cannot check that Swift is $wanted until its libraries are installed" >&2
        exit 0
    }
fi

found=$(echo "$output" | sed -n 's/.*Swift version \([^ ]*\).*/\1/p')
case $found in
    "$wanted") exit 0 ;;
    "") fail "$swift is not the Swift compiler" ;;
    "${wanted%.*}" | "${wanted%.*}".*) ;;
    *) [ "${ANY_SWIFT:-}" = 1 ] || fail "$swift is Swift $found, not $wanted (ANY_SWIFT=1 tries it anyway)" ;;
esac
echo "warning: building with Swift $found; Atoll is tested with $wanted" >&2
