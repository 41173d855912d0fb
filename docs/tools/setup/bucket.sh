# shellcheck shell=bash
# Supplies an S3 server, which is a separate cluster of one node. Sets the AWS variables and creates the bucket that its argument names.

atoll up --detach --data-dir s3-server --regions us-east-1 --map none
atoll volume create "$1" --data-dir s3-server
keys=$(atoll token create bucket --s3 --write --data-dir s3-server)
AWS_ENDPOINT_URL=$(atoll status --data-dir s3-server | sed -En 's|.*s3 (http://)?(127\.0\.0\.1:[0-9]+).*|http://\2|p')
: "${keys:?}" "${AWS_ENDPOINT_URL:?}"
# The caller's own account must not be used.
unset AWS_ENDPOINT_URL_S3 AWS_SESSION_TOKEN AWS_PROFILE AWS_DEFAULT_PROFILE
# shellcheck disable=SC2086,SC2163
export $keys AWS_ENDPOINT_URL AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
