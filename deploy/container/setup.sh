#!/bin/sh
# The `setup` service of compose.yaml: creates a CA, and a certificate and a configuration for one node per region.
# It keeps whatever an earlier run has finished. Usage: setup.sh REGION...
# Each region is also its node's name, host name and directory under /volumes.
set -eu
umask 077
cd /volumes
owner=10001:10001

if [ ! -d authority/ca ]; then
    for region in "$@"; do
        [ ! -d "$region/config" ] || {
            echo "cannot create a CA: $region has a node whose CA is missing; restore the volume 'authority', or remove all volumes" >&2
            exit 1
        }
    done
    rm -rf authority/new
    atoll ca init authority/new | sed -n 's/^Created cluster \([0-9A-Za-z]*\) .*/\1/p' >authority/cluster-id
    [ -s authority/cluster-id ]
    mv authority/new authority/ca
fi

configuration() {
    cat <<END
node: {id: $id, name: $region, region: $region}
cluster: {id: "$(cat authority/cluster-id)", name: compose}
data_dir: /var/lib/atoll/data
tls_dir: .
gossip_key_file: gossip-keys
admin_token_file: admin-token
listen: {host: 0.0.0.0, https: 7443, http_host: 127.0.0.1}
s3: {tls: true}
advertise_host: $region
END
    echo "seeds:"
    printf '  - "%s:7400"\n' "$@"
    echo "bootstrap:"
    number=0
    for founder in "$@"; do
        number=$((number + 1))
        echo "  - {id: $number, name: $founder, region: $founder, peer: \"$founder:7400\", gossip: \"$founder:7400\"}"
    done
}

id=0
for region in "$@"; do
    id=$((id + 1))
    [ ! -d "$region/config" ] || continue
    rm -rf "$region/new"
    atoll ca issue authority/ca "$region/new" --node "$id" --host "$region" --host localhost --host 127.0.0.1 >/dev/null
    configuration "$@" >"$region/new/node.yaml"
    chown -R "$owner" "$region"
    mv "$region/new" "$region/config"
    echo "created node $id in region $region"
done

cp authority/ca/ca.pem authority/ca/admin-token client/
chown -R "$owner" client
sync
