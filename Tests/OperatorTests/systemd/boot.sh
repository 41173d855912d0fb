#!/bin/bash
# Boots a disk image from image.sh under User-mode Linux, runs a Bash script as root after multi-user.target, and shuts down.
# Usage: boot.sh IMAGE SCRIPT [ARGUMENT]...
#
# Prints the script's output and exits with its status. It also fails if the shutdown takes over SHUTDOWN_LIMIT_S seconds.
# The image keeps all changes, and IMAGE.console has the console's output. The guest cannot reach the host's network.
set -euo pipefail
timeout_s=900
shutdown_limit_s=${SHUTDOWN_LIMIT_S:-$timeout_s}

fail() { echo "boot.sh: $1" >&2; exit 1; }
[ $# -ge 2 ] || fail "usage: boot.sh IMAGE SCRIPT [ARGUMENT]..."
[ -f "$1" ] || fail "$1 is missing; create it with image.sh"
console=$1.console

# These paths go on the kernel's command line, so they must have no spaces.
shared=$(mktemp -d /tmp/atoll-guest.XXXXXX)
trap 'rm -rf "$shared"' EXIT
ln -s "$(realpath "$1")" "$shared/image"
cp "$2" "$shared/script"
printf '%q ' exec bash /run/shared/script "${@:3}" >"$shared/command"

# The guest's memory is a file in TMPDIR. `timeout` starts a new process group, so the trap must pass on a Ctrl-C.
TMPDIR=/dev/shm timeout --kill-after 10 "$timeout_s" linux.uml mem=2G uml_dir="$shared" ubd0="$shared/image" root=/dev/ubda rw \
    con=null ssl=null con0=null,fd:1 con1=null,fd:3 loglevel=4 systemd.log_color=no \
    systemd.wants=script.service systemd.setenv=SHARED="$shared" \
    </dev/null 3> >(sed -u 's|\r||g') > >(cat >"$console") 2>&1 &
kernel=$!
trap 'kill "$kernel"; wait "$kernel" || true; exit 130' INT TERM HUP
wait "$kernel" || fail "the guest crashed, or ran for over $timeout_s s; see $console"

[ -s "$shared/status" ] || fail "the script did not finish; see $console"
shutdown_s=$((EPOCHSECONDS - $(stat -c %Y "$shared/status")))
echo "The shutdown took $shutdown_s s."
[ "$shutdown_s" -le "$shutdown_limit_s" ] || fail "the shutdown took over $shutdown_limit_s s; see $console"
exit "$(<"$shared/status")"
