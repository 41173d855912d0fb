#!/bin/sh
# Installs the S3 servers and clients that Tests/S3Tests uses into DIRECTORY/bin. Needs micromamba. Usage: tools.sh DIRECTORY
# With ATOLL_TEST_LONG=1, it adds the clients that only the long tier uses.
set -eu
mkdir -p "$1"
tools=$(cd "$1" && pwd)

conda="minio-server=2025.01.20.14.49.07 garage=2.2.0 rclone=1.73.3"
long="$conda s3fs-fuse=1.97 awscli=2.36.47"
[ "${ATOLL_TEST_LONG:-}" != 1 ] || conda=$long
case $(cat "$tools/installed.txt" 2>/dev/null) in "$conda" | "$long") exit 0 ;; esac
command -v micromamba >/dev/null || {
    echo "cannot install the S3 servers and clients: micromamba is missing; install it and run this again" >&2
    exit 1
}
rm -rf "${tools:?}/bin" "$tools/conda" "$tools/installed.txt"
# shellcheck disable=SC2086
micromamba create --quiet --yes --prefix "$tools/conda" --override-channels --channel conda-forge $conda
# The tests put bin on PATH. conda/bin would also replace the system's python3 and fusermount3.
mkdir "$tools/bin"
ln -s ../conda/bin/minio ../conda/bin/garage ../conda/bin/rclone "$tools/bin"
[ "$conda" != "$long" ] || ln -s ../conda/bin/s3fs ../conda/bin/aws "$tools/bin"
echo "$conda" >"$tools/installed.txt"
