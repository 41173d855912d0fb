#!/bin/sh
# Prints the path of a Python whose shelve has the back end of SQLite: 3.13 or later, where Debian 12 has 3.11. Where there is none,
# micromamba installs one in the folder given; without that nothing is printed, and the test says that it is left out.
set -u
has() { "$1" -c 'import dbm.sqlite3, sys; print(sys.executable)' 2>/dev/null; }
for python in "$1/bin/python3" python3 python3.13 python3.14; do has "$python" && exit 0; done
command -v micromamba >/dev/null && timeout 300 micromamba create -q -y -p "$(realpath -m "$1")" -c conda-forge python=3.13 >&2
has "$1/bin/python3" || true
