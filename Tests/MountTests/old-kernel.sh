#!/bin/bash
# Runs short rounds of `atoll check mount` on the Linux of Debian's user-mode-linux package, which is 6.1 in Debian 12.
# Usage: old-kernel.sh ATOLL [histories|threads|hosts]...    Without a mode, it runs all three.
#
# The guest kernel runs as a process. Its root is this machine's, read-only, and its only network is its own loopback.
set -euo pipefail

modules=/usr/lib/uml/modules
timeout_s=1800
declare -A options=(
    [histories]="--operations 2000"
    [threads]="--threads 4 --operations 2000"
    [hosts]="--hosts --operations 500"
)

fail() {
    echo "old-kernel.sh: $1" >&2
    exit 1
}

# The guest's first process. The kernel passes `work` from its command line as a variable.
guest() {
    export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/mnt/home TMPDIR=/var/tmp LANG=C.UTF-8
    mount -t proc proc /proc
    trap 'sync; echo o >/proc/sysrq-trigger; sleep 60' EXIT
    mount -t sysfs sys /sys
    mountpoint -q /dev || mount -t devtmpfs dev /dev
    ln -s /proc/self/fd /dev/fd
    # A node refuses writes when its disk is nearly full, so the size exceeds the guest's memory.
    for directory in /run /mnt /tmp /var/tmp; do
        mount -t tmpfs -o size=8G tmp "$directory"
    done
    mkdir /mnt/work "$HOME"
    mount -t hostfs -o "$work" none /mnt/work
    cd "$HOME"
    ip link set lo up
    insmod "$modules/$(uname -r)/kernel/fs/fuse/fuse.ko"

    echo "Guest kernel: $(uname -sr)"
    for mode in $(</mnt/work/modes); do
        read -ra arguments <<<"${options[$mode]}"
        echo "atoll check mount ${arguments[*]}"
        status=0
        /mnt/work/atoll check mount "${arguments[@]}" 2>&1 | cat || status=$?
        echo "$status" >"/mnt/work/$mode.status"
    done
}

if [ "${1-}" = --guest ]; then
    guest
    exit
fi

[ $# -ge 1 ] || fail "usage: old-kernel.sh ATOLL [histories|threads|hosts]..."
atoll=$1
shift
[ $# -ge 1 ] || set -- histories threads hosts
for mode; do
    [ -n "${options[$mode]-}" ] || fail "unknown mode '$mode'; choose histories, threads or hosts"
done
[ -x "$atoll" ] || fail "$atoll is not a program"
PATH=$PATH:/usr/sbin:/sbin
for program in linux.uml insmod ip; do
    command -v "$program" >/dev/null || fail "$program is missing; install user-mode-linux, kmod and iproute2"
done

# The path goes on the kernel's command line, so it must have no spaces.
work=$(mktemp -d /tmp/atoll-old-kernel.XXXXXX)
trap 'rm -rf "$work"' EXIT
cp "$atoll" "$work/atoll"
cp "$0" "$work/init"
echo "$@" >"$work/modes"

# The guest's memory is a file in TMPDIR. `timeout` starts a new process group, so the trap must pass on a Ctrl-C.
TMPDIR=/dev/shm timeout --kill-after 10 "$timeout_s" linux.uml mem=3G uml_dir="$work" \
    root=/dev/root rootfstype=hostfs rootflags=/ ro con=null con0=null,fd:1 quiet loglevel=3 \
    work="$work" init="$work/init" -- --guest </dev/null > >(sed -u 's|\r||g') 2>&1 &
kernel=$!
trap 'kill "$kernel"; wait "$kernel" || true; exit 130' INT TERM HUP
wait "$kernel" || true

for mode; do
    [ -s "$work/$mode.status" ] || fail "mode $mode did not finish: the guest failed, or ran for over $timeout_s s"
    [ "$(<"$work/$mode.status")" = 0 ] || fail "mode $mode failed with exit code $(<"$work/$mode.status")"
done
echo "All checks passed: $*."
