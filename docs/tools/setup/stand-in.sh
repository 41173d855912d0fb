#!/bin/bash
# Acts as scp, ssh, sudo or systemctl for the machines of machines.sh, depending on its name. Prints nothing of its own but errors.
set -eu
: "${MACHINES:?}"

unsupported() {
    echo "the stand-in for ${0##*/} does not support: $*" >&2
    exit 2
}

# ssh [-t] [USER@]HOST COMMAND...
ssh_() {
    [ "$1" != -t ] || shift
    export MACHINE=${1#*@}
    shift
    cd "$MACHINES/$MACHINE/home"
    unset "${!ATOLL_@}"
    # shellcheck disable=SC2016
    exec ip netns exec "$MACHINE" sh -ec 'mount --bind ../etc /etc/atoll; mount --bind ../data /var/lib/atoll; exec bash -c "$0"' "$*"
}

# scp [-r] FILE... [USER@]HOST:PATH
scp_() {
    local target=${!#}
    local machine=${target%%:*} path=${target#*:}
    case $path in
    /etc/atoll*) path=etc${path#/etc/atoll} ;;
    /* | "$target") unsupported "$@" ;;
    *) path=home/$path ;;
    esac
    cp "${@:1:$#-1}" "$MACHINES/${machine#*@}/$path"
}

# sudo [-u USER] COMMAND...
sudo_() {
    [ "$1" = -u ] || exec "$@"
    exec setpriv --reuid "$2" --regid "$2" --clear-groups "${@:3}"
}

# systemctl VERB [--now] atoll. A node that exits is not restarted. Its output is in $MACHINES/NAME/log.
systemctl_() {
    local state=$MACHINES/$MACHINE
    case $* in
    "start atoll" | "enable --now atoll")
        # The node inherits the lock, and so holds it until it has exited.
        exec 9>"$state/lock"
        flock --nonblock 9 || return 0
        ssh "$MACHINE" 'cd /; umask 077; exec sudo -u atoll atoll node --config /etc/atoll/node.yaml' </dev/null >>"$state/log" 2>&1 &
        echo $! >"$state/pid"
        ;;
    "stop atoll" | "disable --now atoll") signal TERM ;;
    "kill --signal=KILL atoll") signal KILL ;;
    "restart atoll") signal TERM && systemctl_ start atoll ;;
    "reset-failed atoll" | daemon-reload) ;;
    *) unsupported "$@" ;;
    esac
}

signal() {
    flock --nonblock "$state/lock" true || kill -s "$1" "$(cat "$state/pid")" || true
    flock "$state/lock" true
}

"${0##*/}_" "$@"
