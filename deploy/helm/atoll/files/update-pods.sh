#!/bin/sh
# Evicts the outdated pods of a StatefulSet, which then recreates them. Usage: update-pods.sh NAMESPACE NAME
# The API server checks each eviction against the disruption budget, so neither a stale read here nor a drain stops a second pod.
# /tmp/updated appears once all pods are up to date and available.
set -u
namespace=$1 name=$2
pods=/api/v1/namespaces/$namespace/pods

api() { sh /etc/atoll/api.sh "$@"; }

# Usage: field OBJECT SECTION KEY. Each further level of nesting adds two spaces before KEY.
field() { printf '%s\n' "$1" | sed -n "/^$2:/,/^[a-z]/s/^  $3: //p"; }

is_ready() { printf '%s\n' "$1" | grep -B 1 -x '    type: Ready' | grep -q 'status: "True"'; }

# Usage: evict POD UID. The uid protects a pod that has been replaced since it was read.
evict() {
    api "$pods/$1/eviction" --output /dev/null --json '{"apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"name": "'"$1"'"}, "deleteOptions": {"preconditions": {"uid": "'"$2"'"}}}'
}

step() {
    object=$(api "/apis/apps/v1/namespaces/$namespace/statefulsets/$name") || return
    [ "$(field "$object" status observedGeneration)" = "$(field "$object" metadata generation)" ] || return
    replicas=$(field "$object" spec replicas)
    available=$(field "$object" status availableReplicas)
    revision=$(field "$object" status updateRevision)
    updated=$(field "$object" status updatedReplicas)
    echo "${updated:-0} of $replicas pods are up to date, and ${available:-0} available"
    if [ "$updated" = "$replicas" ]; then
        [ "$available" != "$replicas" ] || touch /tmp/updated
        return
    fi
    for ordinal in $(seq $((replicas - 1)) -1 0); do
        pod=$(api "$pods/$name-$ordinal") || return
        [ "$(field "$pod" metadata '  controller-revision-hash')" != "$revision" ] || continue
        [ -z "$(field "$pod" metadata deletionTimestamp)" ] || continue
        # A pod that is down does not wait its turn: the update may be its repair.
        if [ "$available" = "$replicas" ] || ! is_ready "$pod"; then
            evict "$name-$ordinal" "$(field "$pod" metadata uid)" && echo "evicted $name-$ordinal" && return
            echo "cannot evict $name-$ordinal yet; status 429 means that the disruption budget forbids it"
        fi
    done
}

trap 'exit 0' TERM INT
previous=""
while true; do
    sleep 5 &
    wait $!
    report=$(step 2>&1)
    [ -z "$report" ] || [ "$report" = "$previous" ] || echo "$report"
    previous=$report
done
