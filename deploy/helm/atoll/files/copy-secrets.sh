#!/bin/sh
# Copies one pod's files from the Secret to the node. Usage: copy-secrets.sh POD [SECONDS]
# Kubernetes makes a Secret's files readable by the group, which the node refuses, and the Secret has the other pods' keys too.
# With SECONDS it repeats at that interval, so that the node receives renewed files.
set -eu
umask 077
pod=$1

copy() {
    if ! cmp -s "/secret/$1" "/run/atoll/$2"; then
        cat "/secret/$1" >"/run/atoll/$2.new" || return
        mv "/run/atoll/$2.new" "/run/atoll/$2" || return
        echo "copied $1"
    fi
    # The kubelet can apply fsGroup again when it restarts.
    [ "$(stat -c %a "/run/atoll/$2")" = 600 ] || chmod 600 "/run/atoll/$2"
}

copy_all() {
    for file in ca.pem gossip-keys admin-token "$pod-key.pem" "$pod.pem"; do
        [ -s "/secret/$file" ] || {
            echo "cannot copy the files of $pod: the Secret has no $file; run issue-secret.sh for this pod and update the Secret" >&2
            return 1
        }
    done
    for file in object-store.credentials object-store.key object-store.previous-key; do
        [ ! -s "/secret/$file" ] || copy "$file" "$file" || return
    done
    copy ca.pem ca.pem && copy gossip-keys gossip-keys && copy admin-token admin-token &&
        copy "$pod-key.pem" node-key.pem && copy "$pod.pem" node.pem
}

if [ $# = 1 ]; then
    copy_all
    exit
fi
trap 'exit 0' TERM INT
while true; do
    # After a failure the node keeps the files that it has.
    copy_all || true
    sleep "$2" &
    wait $!
done
