#!/bin/sh
# Builds only what the tests of one target need, and runs them. Usage: quick.sh SCRATCH TARGET FILTER BUILD_OPTION...
set -eu
cd "$(dirname "$0")/../.."
scratch=$1 target=${2%Tests} filter=$3
shift 3
if [ -z "$target" ] || [ -z "$(find "Tests/${target}Tests" -name '*.swift' 2>/dev/null)" ]; then
    known=$(find Tests -path 'Tests/*Tests/*' -name '*.swift' | cut -d / -f 2 | sed 's/Tests$//' | sort -u | tr '\n' ' ')
    echo "usage: make quick T=TARGET [FILTER=REGEX], where TARGET is one of: $known" >&2
    exit 2
fi

build() { ATOLL_TEST_TARGET=${target}Tests SWIFT_DETERMINISTIC_HASHING=1 swift build --scratch-path "$scratch" "$@"; }
build "$@" --product atollPackageTests
[ "$target" != Process ] || build "$@" --product atoll

bundle=$scratch/debug/atollPackageTests.xctest
log=$(mktemp)
trap 'rm -f "$log"' EXIT
trap 'exit 130' INT TERM
set -- --testing-library swift-testing --filter "^${target}Tests\\..*$filter"
[ "$target" != Process ] || set -- "$@" --no-parallel
{ NO_COLOR=1 "$bundle" "$@" 2>&1 </dev/null || true; } | tee "$log" | grep -vE '^(◇|✔ Test [^r])' || true
if ! grep -q 'Test run with [1-9].* passed' "$log"; then
    grep -q 'Test run with [1-9]' "$log" || echo "no test of $target ran to its end; check FILTER" >&2
    exit 1
fi
