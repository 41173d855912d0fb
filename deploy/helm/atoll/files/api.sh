#!/bin/sh
# Calls the Kubernetes API as the pod's service account. Usage: api.sh PATH
# The reply is YAML with one field a line, because the image has no JSON parser.
set -eu
account=/var/run/secrets/kubernetes.io/serviceaccount
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
# The token stays out of the process list.
echo "Authorization: Bearer $(cat $account/token)" | curl --silent --show-error --fail --max-time 20 --cacert $account/ca.crt \
    --header @- --header "Accept: application/yaml" "https://$host:$KUBERNETES_SERVICE_PORT$1"
