#!/bin/sh
# Succeeds if this machine can run the cluster of up.sh. Otherwise it prints the reason.
set -eu
needs() {
    echo "Skipping test-kubernetes: it needs $1."
    exit 1
}
[ "$(id -u)" = 0 ] || needs root
command -v micromamba >/dev/null || needs "micromamba to install Kubernetes"
[ -c /dev/fuse ] || needs /dev/fuse
[ ! -e /sys/fs/cgroup/cgroup.controllers ] || needs "cgroup v1, and this machine has v2"
[ -w /sys/fs/cgroup/memory ] || needs "a writable /sys/fs/cgroup"
grep -qw overlay /proc/filesystems || needs "the kernel module overlay"
unshare --net --mount --uts --ipc --cgroup --pid --fork true 2>/dev/null || needs "the right to create namespaces"
unshare --net test -e /proc/sys/net/bridge/bridge-nf-call-iptables || needs "the kernel module br_netfilter"
