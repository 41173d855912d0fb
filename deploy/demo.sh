#!/bin/sh
# The demo: starts a cluster of three regions, compares a network file system with a volume on three
# of the built-in workloads, injects faults, and stops the cluster, also when interrupted.
# DEMO_NODES (per region), DEMO_SECONDS and DEMO_OPTIONS (passed to compare) change its size.
set -eu
: "${ATOLL:?the program}" "${DEMO_DIR:?a data directory}" "${REPORT:=atoll-report}"
: "${DEMO_NODES:=3}" "${DEMO_SECONDS:=600}" "${DEMO_OPTIONS:=}"
say() { printf '%s\n' "$*" >&2; }
stop() {
    status=$?
    trap - EXIT INT TERM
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
case " $DEMO_OPTIONS" in *" -w"* | *" --workload"* | *" --trace"*) ;; *) set -- "$@" -w dataset -w shared-cache -w lock-contention ;; esac
case " $DEMO_OPTIONS" in *" --no-faults"* | *" --fault-seconds"*) ;; *) set -- "$@" --fault-seconds 5 ;; esac
# shellcheck disable=SC2086
set -- "$@" $DEMO_OPTIONS
"$ATOLL" compare "$@"
