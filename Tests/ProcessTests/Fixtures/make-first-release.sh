#!/bin/sh
# Writes first-release.tar.gz, the data directory that UpgradeTests opens. Do not regenerate it with a later version.
# Usage: make-first-release.sh ATOLL, where ATOLL is the program built from commit 308976d.
# The archive has no keys, certificates or configuration. The catalog stores only a hash of the token's secret.
set -eu
atoll=$1
archive=$(cd "$(dirname "$0")" && pwd)/first-release.tar.gz
work=$(mktemp -d)
export ATOLL_CLUSTER="$work/cluster"
trap '"$atoll" down; rm -rf "$work"' EXIT

"$atoll" up --detach --regions a --map none
"$atoll" volume create data
echo one | "$atoll" volume put data - /note
seq 5000 | "$atoll" volume put data - /dir/numbers
echo two | "$atoll" volume put data -f - /note
seq 6000 | "$atoll" volume put data -f - /dir/numbers
"$atoll" nfs create share --primary a
seq 4000 | "$atoll" nfs put share - /numbers

address=$(jq -r '.nodes[0].http' "$ATOLL_CLUSTER/cluster.json")
volume=$("$atoll" volume list --json | grep -o 'vo-[0-9A-Za-z]*' | head -n 1)
curl -fsS -o /dev/null -H "Authorization: Bearer $(cat "$ATOLL_CLUSTER/admin-token")" -H 'Content-Type: application/json' \
    -d '{"description": "reader", "scopes": [{"filesystem": "'"$volume"'", "write": false}]}' "http://$address/v1/tokens"

"$atoll" down
jq -j .cluster_id "$ATOLL_CLUSTER/cluster.json" > "$ATOLL_CLUSTER/nodes/a-1/cluster-id"
tar -C "$ATOLL_CLUSTER/nodes/a-1" --owner=0 --group=0 --numeric-owner --sort=name -czf "$archive" data cluster-id
