#!/bin/sh
# The steps that test.sh runs inside a fresh root. Usage: test-steps.sh STEP
set -eu
[ -f /test-steps.sh ] || { echo "this script changes the system it runs on; use make test-dist" >&2; exit 1; }
export DEBIAN_FRONTEND=noninteractive

quietly() { "$@" >/tmp/output 2>&1 || { cat /tmp/output >&2; echo "failed: $*" >&2; exit 1; }; }

apt_install() {
    quietly apt-get update
    quietly apt-get install -y --no-install-recommends "$@"
}

lacks_libraries() {
    if ldconfig -p | grep -E 'libisal|libfuse3|libswift'; then
        echo "the root has libraries that the package must carry itself" >&2
        exit 1
    fi
}

# Runs as a user other than root, for whom libfuse calls the system's fusermount3.
mount_as_user() {
    cd
    atoll up --detach
    atoll volume create data
    mkdir mounted
    atoll mount volume/data mounted
    echo written >mounted/file
    atoll unmount mounted
    [ "$(atoll volume get data /file -)" = written ]
    atoll down
}

# Without background commits, the file is committed in time only if umount calls its helper.
mount_with_helpers() {
    quietly mount -t fuse.atoll -o commit-every=0 volume/data mounted
    cp mounted/hello mounted/copy
    quietly umount mounted
    [ "$(atoll volume get data /copy -)" = hello ]
}

tour() {
    mkdir /tour
    cd /tour
    atoll --version
    quietly atoll demo --nodes-per-region 1 --seconds 10 -- --workload lock-contention --no-faults
    test -s atoll-report/report.html
    quietly atoll up --detach
    quietly atoll volume create data
    echo hello >hello
    quietly atoll volume put data hello /hello
    [ "$(atoll volume get data /hello -)" = hello ]
    if [ -c /dev/fuse ]; then
        mkdir mounted
        quietly atoll mount volume/data mounted
        cmp hello mounted/hello
        quietly atoll unmount mounted
        mount_with_helpers
    else
        echo "no /dev/fuse: mounts are not tested"
    fi
    quietly atoll down
    cd /
}

link_helpers() {
    for name in mount umount; do ln -s "$(command -v atoll)" /sbin/$name.fuse.atoll; done
}

use_tarball() {
    lacks_libraries
    tar -xzf /dist/*.tar.gz -C /usr/local --strip-components=1 --no-overwrite-dir
    link_helpers
    tour
}

# fuse3 is only recommended, so use_deb starts without it.
install_deb() {
    apt_install /dist/*.deb
    quietly apt-get install -y --download-only fuse3
}

use_deb() {
    tour
    if [ -c /dev/fuse ]; then
        quietly apt-get install -y --no-download fuse3
        useradd --create-home user
        quietly runuser -u user -- sh /test-steps.sh mount_as_user
    fi
    [ "$(stat -c '%U %a' /etc/atoll /var/lib/atoll | uniq)" = "atoll 700" ]
    test ! -e /etc/atoll/node.yaml
    test ! -e /etc/systemd/system/multi-user.target.wants/atoll.service
    echo kept | tee /etc/atoll/node.yaml >/var/lib/atoll/data
    quietly dpkg --install /dist/*.deb
    quietly dpkg --purge atoll
    test ! -e /usr/bin/atoll
    test ! -L /sbin/mount.fuse.atoll
    test ! -L /sbin/umount.fuse.atoll
    [ "$(cat /etc/atoll/node.yaml)" = kept ]
    [ "$(cat /var/lib/atoll/data)" = kept ]
    [ "$(stat -c %U /var/lib/atoll)" = atoll ]
}

install_python() { apt_install python3-venv; }

use_wheel() {
    lacks_libraries
    python3 -m venv /venv
    quietly /venv/bin/pip install --no-index --find-links /wheels /dist/*.whl
    # The SDK finds the program although it is not on PATH, and starts a cluster.
    quietly /venv/bin/python -c '
import atoll
volume = atoll.Volume.from_name("data", create_if_missing=True)
with volume.batch_upload() as batch:
    batch.put_file("/etc/os-release", "/file")
assert b"".join(volume.read_file("/file")) == open("/etc/os-release", "rb").read()'
    PATH=/venv/bin:$PATH
    quietly atoll down
    link_helpers
    tour
}

"$1"
