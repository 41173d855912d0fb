#!/bin/sh
# Installs each output of `make dist` in fresh minimal roots of Debian 12 and 13, and uses it there. Needs root.
# Usage: test.sh DIST CACHE, where CACHE keeps the pristine roots between runs.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
fail() { echo "cannot test the packages: $1" >&2; exit 1; }
[ $# = 2 ] || fail "expected two arguments, DIST and CACHE"
[ "$(id -u)" = 0 ] || fail "debootstrap and chroot need root; use sudo"
"$here/../../../deploy/install-packages.sh" iproute2 python3-pip
mkdir -p "$2"
cache=$(cd "$2" && pwd)
exec 9>"$cache/lock"
flock --nonblock 9 || fail "another test is using $cache; wait for it"

# Mounts and processes exist only in these namespaces, so deleting a root afterwards cannot reach the host's files.
isolated() { unshare --mount --propagation private --pid --fork --kill-child "$@"; }

[ -f "$1/SHA256SUMS" ] || fail "$1 has no SHA256SUMS; run make dist"
dist=$(cd "$1" && pwd)
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
root=$cache/root
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM

fresh_root() {
    echo "== $suite: $1"
    rm -rf --one-file-system "$root"
    cp -a "$cache/$suite" "$root"
    cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
    apt-config dump Acquire::http Acquire::https >"$root/etc/apt/apt.conf.d/host"
    [ ! -c /dev/fuse ] || { cp -a /dev/fuse "$root/dev/" && chmod 666 "$root/dev/fuse"; }
    # fusermount3 needs this link, which systemd or a container engine would create.
    ln -sf ../proc/self/mounts "$root/etc/mtab"
    cp -r "$dist" "$root/dist"
    cp "$here/test-steps.sh" "$root/"
}

# step NAME [--net]: runs a step of test-steps.sh in the root. With --net, it has only its own loopback interface.
step() {
    name=$1
    shift
    # The bind mount makes the root a mount point, as on a real machine.
    # shellcheck disable=SC2016
    isolated "$@" sh -ec '
        [ -z "$3" ] || ip link set lo up
        mount --bind "$1" "$1"
        mount -t proc proc "$1/proc"
        exec chroot "$1" env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin sh /test-steps.sh "$2"
    ' sh "$root" "$name" "$*" </dev/null
}

# test_release SUITE GLIBC_MINOR PYTHON
test_release() {
    suite=$1
    needed=$(basename "$dist"/*.whl | sed 's/.*manylinux_2_\([0-9]*\)_.*/\1/')
    if [ "$needed" -gt "$2" ]; then
        echo "== $suite is not tested: the packages were built on a newer system, and need glibc 2.$needed"
        return
    fi
    "$here/debian-root.sh" "$suite" "$cache"

    fresh_root tarball
    step use_tarball --net

    fresh_root "Debian package"
    step install_deb
    step use_deb --net

    fresh_root wheel
    python3 -m pip download --quiet --python-version "$3" --only-binary :all: --dest "$root/wheels" "$dist"/*.whl
    step install_python
    step use_wheel --net
    tested="$tested $suite"
}

tested=""
test_release bookworm 36 3.11
test_release trixie 41 3.13
[ -n "$tested" ] || fail "they are too new for both releases; build them on Debian 12"
echo "all packages work on:$tested"
