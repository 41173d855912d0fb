#!/bin/sh
# Runs every test of the debug build in SCRATCH, or only the jobs named. Usage: test.sh SCRATCH [JOB...]
set -eu
scratch=$1
shift
ATOLL_BINARY=$(./deploy/binary-path.sh "$scratch/debug" debug)
ATOLL_NEWER_PYTHON=$(./Tests/CI/newer-python.sh "$scratch/debug/python")
export ATOLL_BINARY ATOLL_NEWER_PYTHON
exec ./Tests/CI/run_tests.py "$ATOLL_BINARY" "$scratch" "$@"
