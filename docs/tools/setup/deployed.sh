# shellcheck shell=bash
# Builds the cluster of the deploy guide on the machines of machines.sh, and connects the page's shell to it. Needs `--isolated`.
# Leaves `authority/` and `out/` in the working directory. The cluster has no file system yet.

# shellcheck source=/dev/null
. "$SETUP/machines.sh"

# Usage: start_node NAME DIRECTORY, with the output of `atoll ca issue`
start_node() {
    install -o atoll -g atoll -m 600 "$2"/* "$MACHINES/$1/etc/"
    ssh "$1" systemctl enable --now atoll
}

# Usage: wait_until COMMAND...
wait_until() {
    local end=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$end" ] || { tail "$MACHINES"/*/log; "$@"; return; }
        sleep 0.2
    done
}

# Usage: is_ready ADDRESS
is_ready() { curl --silent --fail --noproxy '*' --max-time 5 --cacert "$ATOLL_CA_FILE" "https://$1:7443/readyz"; }

atoll ca init authority
for id in 1 2 3; do
    atoll ca issue authority out/$id --node $id --weight 500 \
        --founder fra-1,eu-central-1,10.0.1.10 --founder iad-1,us-east-1,10.0.2.10 --founder nrt-1,ap-northeast-1,10.0.3.10
done
start_node fra-1 out/1
start_node iad-1 out/2
start_node nrt-1 out/3
export ATOLL_ENDPOINT=https://10.0.1.10:7443,https://10.0.2.10:7443,https://10.0.3.10:7443
export ATOLL_CA_FILE=$PWD/authority/ca.pem ATOLL_TOKEN_FILE=$PWD/authority/admin-token
for id in 1 2 3; do wait_until is_ready "10.0.$id.10"; done
