# shellcheck shell=bash
# first_node_port PROTOCOL prints the port that `atoll up` lists for the first node, such as that of `nfs` or `s3`.
first_node_port() {
    python3 -c 'import json, sys; print(json.load(sys.stdin)["nodes"][0][sys.argv[1]].rpartition(":")[2])' "$1" <atoll-data/cluster.json
}
