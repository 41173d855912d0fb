#!/bin/sh
# Runs the node's unit and fstab mounts under Debian 13's systemd, across five boots. Needs root and User-mode Linux.
# Usage: test.sh DIST CACHE, where CACHE keeps the guest's root between runs.
set -eu
here=$(dirname "$0")
[ $# = 2 ] || { echo "usage: test.sh DIST CACHE" >&2; exit 1; }
mkdir -p "$2"
work=$(mktemp -d "$2/guest.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM HUP

# boot STEP SECONDS: runs a step of steps.sh in a boot of its own, and limits the shutdown that follows.
boot() {
    echo "== $1"
    SHUTDOWN_LIMIT_S=$2 "$here/boot.sh" "$work/disk" "$here/steps.sh" "$1" && return
    trap - EXIT
    echo "$1 failed; the disk image and the console's output remain in $work" >&2
    exit 1
}

"$here/image.sh" "$1" "$2" "$work/disk"
# umount gives up on a commit after 60 s, and systemd kills a unit after 90 s.
boot deploy 45
boot normal_boot 45
boot cluster_stays_unreachable 45
boot cluster_returns 89
boot recovery 45
echo "All checks passed."
