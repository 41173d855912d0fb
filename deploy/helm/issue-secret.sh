#!/bin/sh
# Writes the files of the chart's Secret, with a new certificate for each pod. Run it again to renew them or to add a pod.
set -eu
umask 077
usage() {
    echo "usage: issue-secret.sh [-n NAME]... AUTHORITY OUTPUT DOMAIN POD=NODE_ID..." >&2
    echo "  Each certificate is valid for POD.DOMAIN, localhost and every NAME, such as that of the Service." >&2
    exit 2
}
names=""
while getopts n: option; do
    [ "$option" = n ] || usage
    names="$names --host $OPTARG"
done
shift $((OPTIND - 1))
[ $# -ge 4 ] || usage
authority=$1 output=$2 domain=$3
shift 3

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
mkdir "$work/secret"
set -f
for node in "$@"; do
    case $node in ?*=?*) ;; *) usage ;; esac
    pod=${node%%=*}
    # shellcheck disable=SC2086
    atoll ca issue "$authority" "$work/node" --node "${node#*=}" --host "$pod.$domain" --host localhost $names >/dev/null
    mv "$work/node/node.pem" "$work/secret/$pod.pem"
    mv "$work/node/node-key.pem" "$work/secret/$pod-key.pem"
    mv "$work/node/ca.pem" "$work/node/gossip-keys" "$work/node/admin-token" "$work/secret"
    rm -r "$work/node"
done
set +f
mkdir -p "$output"
cp "$work"/secret/* "$output"
echo "Wrote the files of the Secret to $output."
