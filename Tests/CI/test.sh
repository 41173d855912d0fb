#!/bin/sh
# Runs every test of the debug build in SCRATCH, or only the jobs named. Usage: test.sh SCRATCH [JOB...]
# Tests that start processes use the program that ATOLL_BINARY names, by default that of the debug build.
set -eu
scratch=$1
shift
debug=$(./deploy/binary-path.sh "$scratch/debug" debug)
ATOLL_BINARY=$(realpath "${ATOLL_BINARY:-$debug}")
ATOLL_NEWER_PYTHON=$(./Tests/CI/newer-python.sh "$scratch/debug/python")
ATOLL_TEST_BUNDLE=${debug}PackageTests.xctest
# Swift Testing would otherwise capture a backtrace for every error that is thrown, also inside the simulator.
export SWT_SWIFT_ERROR_BACKTRACING_ENABLED=0
export ATOLL_BINARY ATOLL_NEWER_PYTHON ATOLL_TEST_BUNDLE
exec ./Tests/CI/run_tests.py "$ATOLL_TEST_BUNDLE" "$ATOLL_BINARY" "$scratch" "$@"
