#!/bin/sh
# Creates a disk image for boot.sh: Debian 13 with systemd and the Debian package from DIST. Needs root.
# Usage: image.sh DIST CACHE IMAGE, where CACHE keeps the root without Atoll between runs.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
PATH=$PATH:/usr/sbin:/sbin
packages="systemd-sysv dbus kmod ifupdown fuse3 libpam-systemd tmux"

fail() { echo "cannot create the disk image: $1" >&2; exit 1; }
[ $# = 3 ] || fail "expected three arguments, DIST, CACHE and IMAGE"
[ "$(id -u)" = 0 ] || fail "chroot needs root; use sudo"
[ -d /usr/lib/uml/modules ] || fail "the guest's kernel is missing; install user-mode-linux"
[ ! -e "$3" ] || fail "$3 exists; remove it or choose another path"
package=$(echo "$1"/atoll_*.deb)
[ -f "$package" ] || fail "$1 must have exactly one Debian package; run make dist"
"$here/../../../deploy/install-packages.sh" e2fsprogs
"$here/../dist/debian-root.sh" trixie "$2"

cached=$2/trixie-systemd
root=$cached.partial
exec 9>"$cached.lock"
flock 9
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM HUP

copy_root() {
    rm -rf --one-file-system "$root"
    cp -a "$1" "$root"
    cp -L /etc/resolv.conf /etc/hosts "$root/etc/"
    apt-config dump Acquire::http Acquire::https >"$root/etc/apt/apt.conf.d/host"
}

# Mounts and processes exist only in these namespaces, so deleting the root afterwards cannot reach the host's files.
in_root() {
    unshare --mount --propagation private --pid --fork --kill-child \
        chroot "$root" env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive \
        sh -ec "mount -t proc proc /proc; $1" </dev/null >"$cached.log" 2>&1 || fail "'$1' failed; see $cached.log"
}

if ! grep -sqxF "$packages" "$cached/packages"; then
    echo "== installing systemd"
    copy_root "$2/trixie"
    in_root "apt-get update; apt-get install -y --no-install-recommends $packages; apt-get clean"
    echo "$packages" >"$root/packages"
    rm -rf --one-file-system "$cached"
    mv "$root" "$cached"
fi

echo "== installing $package"
copy_root "$cached"
cp "$package" "$root/atoll.deb"
in_root "apt-get update; apt-get install -y --no-install-recommends /atoll.deb; rm /atoll.deb"
cp -a /usr/lib/uml/modules "$root/usr/lib/"
in_root "ls /usr/lib/modules | xargs -n 1 depmod; systemctl mask getty.target timers.target"

echo guest >"$root/etc/hostname"
echo "127.0.0.1 localhost guest" >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
: >"$root/etc/fstab"
# The interface leads nowhere. Unlike loopback, it comes up during the boot and goes down during the shutdown.
cat >"$root/etc/network/interfaces" <<EOF
auto lan
iface lan inet static
    pre-up ip link add lan type dummy
    address 192.0.2.10/24
EOF
# The guest boots faster without udev, which would set this mode.
echo "z /dev/fuse 0666" >"$root/etc/tmpfiles.d/fuse.conf"
cp "$here/script.service" "$root/etc/systemd/system/"

# The file is sparse.
truncate --size 16G "$3"
mke2fs -q -t ext4 -d "$root" "$3"
