#!/bin/sh
# The demo: starts a cluster of three regions, compares a network file system with a volume on the
# built-in workloads and one real program, injects faults, and stops the cluster, also when interrupted.
# DEMO_NODES (per region), DEMO_SECONDS and DEMO_OPTIONS (passed to compare) change its size.
set -eu
: "${ATOLL:?the program}" "${DEMO_DIR:?a data directory}" "${REPORT:=atoll-report}"
: "${DEMO_NODES:=3}" "${DEMO_SECONDS:=600}" "${DEMO_OPTIONS:=}"
say() { printf '%s\n' "$*" >&2; }
stop() {
    status=$?
    trap - EXIT INT TERM
    "$ATOLL" unmount --lazy "$DEMO_DIR/probe" >/dev/null 2>&1 || true
    "$ATOLL" down --data-dir "$DEMO_DIR" >/dev/null 2>&1 || true
    rm -rf "$DEMO_DIR"
    exit $status
}
"$ATOLL" down --data-dir "$DEMO_DIR" >/dev/null 2>&1 || true
rm -rf "$DEMO_DIR"
trap stop EXIT
trap 'exit 130' INT TERM
say "Starting a local cluster: 3 regions, nodes per region: $DEMO_NODES, AWS round-trip times"
if ! output=$("$ATOLL" up --detach --regions us-east-1,eu-west-1,ap-northeast-1 --nodes-per-region "$DEMO_NODES" \
    --map aws --data-dir "$DEMO_DIR" 2>&1); then
    say "$output"
    exit 1
fi
"$ATOLL" nfs create demo-nfs --primary us-east-1 --data-dir "$DEMO_DIR" >/dev/null
"$ATOLL" volume create demo-volume --region us-east-1 --data-dir "$DEMO_DIR" >/dev/null

set -- --data-dir "$DEMO_DIR" --nfs demo-nfs --volume demo-volume --seconds "$DEMO_SECONDS" --report "$REPORT"
[ -z "${INPUT:-}" ] || set -- "$@" --input "$INPUT"
case " $DEMO_OPTIONS" in *" -w"* | *" --workload"* | *" --trace"*) ;; *) set -- "$@" --workload all ;; esac
case " $DEMO_OPTIONS" in *" --no-faults"* | *" --fault-seconds"*) ;; *) set -- "$@" --fault-seconds 5 ;; esac
# shellcheck disable=SC2086
set -- "$@" $DEMO_OPTIONS

# The real program writes and checksums a few files. Their content differs in each run, so that deduplication saves nothing.
# It needs mounts, which not every machine allows.
# shellcheck disable=SC2016
program='for f in GPL-2 GPL-3 MPL-2.0 BSD; do sed "s/^/$ATOLL_COMPARE_RUN /" /usr/share/common-licenses/$f >$f; sha256sum $f; done'
mkdir "$DEMO_DIR/probe"
if [ -n "${INPUT:-}" ]; then
    say "To run a program of your own on $INPUT: atoll compare --input DIR -- COMMAND"
elif [ ! -d /usr/share/common-licenses ]; then
    say "Skipping the real program: its input, /usr/share/common-licenses, is missing"
elif output=$("$ATOLL" mount volume/demo-volume "$DEMO_DIR/probe" --read-only --data-dir "$DEMO_DIR" 2>&1); then
    "$ATOLL" unmount "$DEMO_DIR/probe"
    case " $DEMO_OPTIONS " in
    *" -- "*) ;;
    *) set -- "$@" -- sh -c "$program" ;;
    esac
else
    say "Skipping the real program: $output"
fi
"$ATOLL" compare "$@"
