#!/bin/sh
# Installs each output of `make dist` in a fresh minimal root of this machine's Debian release, and uses it there. Needs root.
# Usage: test.sh DIST CACHE, where CACHE keeps the pristine root between runs.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
fail() { echo "cannot test the packages: $1" >&2; exit 1; }
[ $# = 2 ] || fail "expected two arguments, DIST and CACHE"
[ "$(id -u)" = 0 ] || fail "debootstrap and chroot need root; use sudo"
"$here/../../../deploy/install-packages.sh" debootstrap iproute2 python3-pip
mkdir -p "$2"
cache=$(cd "$2" && pwd)
exec 9>"$cache/lock"
flock --nonblock 9 || fail "another test is using $cache; wait for it"

# Mounts and processes exist only in these namespaces, so deleting a root afterwards cannot reach the host's files.
isolated() { unshare --mount --propagation private --pid --fork --kill-child "$@"; }

# shellcheck source=/dev/null
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
pristine=$cache/$suite
if [ ! -d "$pristine" ]; then
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' "Codename: $suite" | head -1)
    [ -n "$mirror" ] || fail "apt has no Debian source for $suite; run apt-get update"
    echo "== creating a minimal $suite root"
    rm -rf --one-file-system "$pristine.partial"
    isolated --mount-proc debootstrap --variant=minbase "$suite" "$pristine.partial" "$mirror" >"$cache/debootstrap.log" 2>&1 ||
        fail "debootstrap failed; see $cache/debootstrap.log"
    mv "$pristine.partial" "$pristine"
fi

[ -f "$1/SHA256SUMS" ] || fail "$1 has no SHA256SUMS; run make dist"
dist=$(cd "$1" && pwd)
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
root=$cache/root
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM

fresh_root() {
    echo "== $1"
    rm -rf --one-file-system "$root"
    cp -a "$pristine" "$root"
    cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
    apt-config dump Acquire::http Acquire::https >"$root/etc/apt/apt.conf.d/host"
    [ ! -c /dev/fuse ] || cp -a /dev/fuse "$root/dev/"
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

fresh_root tarball
step use_tarball --net

fresh_root "Debian package"
step install_deb
step use_deb --net

fresh_root wheel
python3 -m pip download --quiet --dest "$root/wheels" "$dist"/*.whl
step install_python
step use_wheel --net

echo "all packages work"
