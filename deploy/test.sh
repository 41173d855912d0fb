#!/bin/sh
# Runs every test of what is built in the folder given, in parts. Tests over sockets do not share their threads with
# those that compute for minutes: connections would time out. Tests that start processes use the program of the same
# build, and run one after the other: they block their threads, and a process that is started while another is being
# started may inherit what is not its own. Those that look at the time and the processor are by themselves; the others
# mostly wait, so that a few processes of the tests run beside each other, each with some of them.
set -eu
scratch=$1
ATOLL_BINARY=$(./deploy/binary-path.sh "$scratch" debug)
ATOLL_NEWER_PYTHON=$(./deploy/newer-python.sh "$scratch/python")
export ATOLL_BINARY ATOLL_NEWER_PYTHON
run() { SWIFT_DETERMINISTIC_HASHING=1 swift test --scratch-path "$scratch" --skip-build "$@"; }
sockets='^(ControlPlaneTests|NFSServerTests|TransportTests)\.'
processes='^ProcessTests\.'
alone="$processes.*/(FailoverTests/|RegionsTests/|StartTests/nineNodesStartAndIdle)"
run --filter "$sockets"
run --skip "$sockets" --skip "$processes"
run --no-parallel --filter "$alone"

# The tests' own program: SwiftPM runs one at a time.
BUNDLE=$(dirname "$ATOLL_BINARY")/atollPackageTests.xctest
export BUNDLE
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
trap 'exit 130' INT TERM
part='
log=$0/$1
shift
status=0
"$BUNDLE" --testing-library swift-testing --no-parallel "$@" >"$log" 2>&1 </dev/null || status=1
grep -q "Test run with [1-9]" "$log" || { echo "no test ran: $*" >>"$log" && status=1; }
flock "$0" cat "$log"
exit "$status"'
kills="$processes.*/KillTests/"
measures="$processes.*/(Bench|Compare|LiveNetwork)Tests/"
mounts="$processes.*/Mount[A-Za-z]*Tests/"
# One at a time: the kernels of their clients go by one name.
clients="$processes.*/NFS[A-Za-z]*Tests/"
losses="$processes.*/(Disk|Fault|NodeSet|Repair|Upkeep|Wait)Tests/"
beside=3
[ "$(nproc)" -ge 4 ] || beside=2
# What takes longest begins first.
xargs -L 1 -P "$beside" sh -c "$part" "$logs" <<END
kills --filter '$kills'
measures --filter '$measures'
mounts --filter '$mounts'
rest --filter '$processes' --skip '$alone' --skip '$kills' --skip '$measures' --skip '$mounts' --skip '$clients' --skip '$losses'
clients --filter '$clients'
losses --filter '$losses'
END
