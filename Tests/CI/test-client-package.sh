#!/bin/sh
# Builds docs/examples/swift-client outside the checkout, as a package that depends on Atoll by git URL and version, and runs it
# against a one-node cluster. Usage: test-client-package.sh ATOLL_BINARY SCRATCH
# SCRATCH keeps the build between runs. The repository and the package keep their paths too, so dependencies are built only once.
set -eu
[ $# -eq 2 ] || { echo "usage: $0 ATOLL_BINARY SCRATCH" >&2 && exit 2; }
atoll=$(realpath "$1")
mkdir -p "$2"
scratch=$(realpath "$2")
checkout=$(realpath "$(dirname "$0")/../..")
# shellcheck disable=SC2046
unset $(git rev-parse --local-env-vars) ATOLL_ENDPOINT ATOLL_TOKEN ATOLL_TOKEN_FILE ATOLL_ENVIRONMENT ATOLL_WORKSPACE

exec 9>"$scratch/client-package.lock"
flock 9
work=${TMPDIR:-/tmp}/atoll-client-package-$(printf %s "$scratch" | cksum | cut -d ' ' -f 1)
rm -rf "$work"
mkdir -m 700 "$work"
cleanup() {
    status=$?
    trap - EXIT
    [ ! -d "$work/cluster" ] || "$atoll" down --data-dir "$work/cluster" >/dev/null 2>&1 || true
    rm -rf "$work"
    exit "$status"
}
trap cleanup EXIT
trap 'exit 130' HUP INT TERM

# The repository holds the checkout's current files, committed or not. The commit's id depends on nothing else, and the version is
# derived from it. SwiftPM therefore never sees one version with two contents, which its fingerprint check would reject.
mkdir "$work/atoll"
git -C "$checkout" ls-files -z --cached --others --exclude-standard -- Package.swift Sources Tests |
    tar -C "$checkout" --null --ignore-failed-read -T - -cf - | tar -C "$work/atoll" -xf -
repository() {
    GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 GIT_AUTHOR_DATE='2000-01-01T00:00:00Z' GIT_COMMITTER_DATE='2000-01-01T00:00:00Z' \
        git -C "$work/atoll" -c user.name=test -c user.email=test@example.invalid "$@"
}
repository init --quiet --initial-branch main
repository add --all
repository commit --quiet --message "Snapshot of the checkout"
version=0.0.$((0x$(repository rev-parse HEAD | cut -c 1-12)))
repository tag "$version"

example=$checkout/docs/examples/swift-client
mkdir "$work/example"
cp -Rp "$example/Sources" "$work/example/"
sed "s|\.package(name: \"atoll\", path: [^)]*)|.package(url: \"file://$work/atoll\", exact: \"$version\")|" \
    "$example/Package.swift" >"$work/example/Package.swift"
grep -q 'file://' "$work/example/Package.swift"
# The pins of the last run spare SwiftPM a new resolution of the other dependencies.
[ ! -f "$scratch/client-package.resolved" ] || cp "$scratch/client-package.resolved" "$work/example/Package.resolved"

build() {
    SWIFT_DETERMINISTIC_HASHING=1 swift build --package-path "$work/example" --scratch-path "$scratch" --disable-index-store \
        -debug-info-format none "$@" 9>&-
}
build --product Example
cp "$work/example/Package.resolved" "$scratch/client-package.resolved"
program=$(build --show-bin-path)/Example

"$atoll" up --detach --regions us-east-1 --nodes-per-region 1 --map none --data-dir "$work/cluster" >/dev/null 9>&-
endpoint=$(python3 -c 'import json, sys; print(json.load(sys.stdin)["nodes"][0]["http"])' <"$work/cluster/cluster.json")
ATOLL_ENDPOINT=$endpoint ATOLL_TOKEN_FILE=$work/cluster/admin-token timeout 120 "$program" >"$work/output" 2>&1 || {
    cat "$work/output" >&2
    exit 1
}
printf '%s\n' 'committed version 1' 'hello.txt: Hello from Swift' | diff -u - "$work/output"
echo "A package that depends on AtollClient builds and runs."
