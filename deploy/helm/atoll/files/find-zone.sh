#!/bin/sh
# Writes the zone of a Kubernetes node to a file, or an empty line if it has none. Usage: find-zone.sh MACHINE FILE
set -eu
zone=${ATOLL_ZONE:-}
if [ -z "$zone" ]; then
    machine=$(sh /etc/atoll/api.sh "/api/v1/nodes/$1") || {
        echo "cannot read the zone of $1: the request to the Kubernetes API failed; allow it, or set zoneLookup to false" >&2
        exit 1
    }
    zone=$(printf '%s\n' "$machine" | sed -n '/^  labels:/,/^  [a-z]/s|^    topology\.kubernetes\.io/zone: ||p' | tr -d '"')
fi
echo "$zone" >"$2"
echo "zone: ${zone:-none}"
