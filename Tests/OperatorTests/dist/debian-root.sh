#!/bin/sh
# Creates a minimal root of a Debian release in CACHE/SUITE, if it is missing. Tests change only copies of it. Needs root.
# Usage: debian-root.sh SUITE CACHE
set -eu
fail() { echo "cannot create a Debian root: $1" >&2; exit 1; }
[ $# = 2 ] || fail "expected two arguments, SUITE and CACHE"
[ "$(id -u)" = 0 ] || fail "debootstrap needs root; use sudo"
mkdir -p "$2"
root=$(cd "$2" && pwd)/$1
exec 8>"$root.lock"
flock 8
[ ! -d "$root" ] || exit 0

"$(dirname "$0")/../../../deploy/install-packages.sh" debootstrap debian-archive-keyring
# If this machine has no Debian source, debootstrap uses its default mirror.
# shellcheck disable=SC2016
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -1)
echo "== creating a minimal $1 root"
rm -rf --one-file-system "$root.partial"
# Mounts exist only in this namespace, so deleting a partial root cannot reach the host's files.
unshare --mount --propagation private --pid --fork --kill-child --mount-proc \
    debootstrap --variant=minbase "$1" "$root.partial" ${mirror:+"$mirror"} >"$root.log" 2>&1 || fail "debootstrap failed; see $root.log"
# As in a container image, apt starts without package lists.
find "$root.partial/var/lib/apt/lists" "$root.partial/var/cache/apt" -type f -delete
mv "$root.partial" "$root"
