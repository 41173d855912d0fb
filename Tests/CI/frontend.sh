#!/bin/bash
# Stands in for swift-frontend in whole-module debug builds, because SwiftPM cannot set the compiler flags of one dependency.
set -eu
module="" previous=""
for word; do
    [ "$previous" != -module-name ] || module=$word
    previous=$word
done

words=()
for word; do
    case $module:$word in
        # Every request of a test passes through these modules. They keep their assertions.
        NIOCore:-Onone | NIOPosix:-Onone | NIOHTTP1:-Onone | NIOConcurrencyHelpers:-Onone | _NIODataStructures:-Onone | HTTPTypes:-Onone)
            words+=(-O -assert-config Debug) ;;
        # With DEBUG, each start of the program spends most of a second validating its options. DeclarationTests does that once.
        ArgumentParser:DEBUG) words+=(NDEBUG) ;;
        *) words+=("$word") ;;
    esac
done
# The caller is the toolchain's driver.
exec "$(dirname "$(readlink "/proc/$PPID/exe")")/swift-frontend" "${words[@]}"
