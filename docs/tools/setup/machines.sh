# shellcheck shell=bash
# Gives a page the deploy guide's three machines, with the Debian package installed. Needs `--isolated`, so the host does not change.
#
# A machine is a network namespace, with its own /etc/atoll, /var/lib/atoll and home directory. The page's shell is the administrator's
# host, 10.0.0.1, which routes between them. It has the stand-ins of stand-in.sh, and for commands that a page tells the reader to run on a
# node, its /etc/atoll, /var/lib/atoll and `systemctl` are those of fra-1.

[ "$$" = 1 ] || { echo "this page needs <!-- check: --isolated -->" >&2; exit 1; }
export MACHINES=$TMPDIR/machines MACHINE=fra-1

# Usage: add_machine NAME ADDRESS
add_machine() {
    install -d -o atoll -g atoll -m 700 "$MACHINES/$1/etc" "$MACHINES/$1/data"
    mkdir "$MACHINES/$1/home"
    echo "$2 $1" >>/etc/hosts
    ip netns add "$1"
    # As the package does. Otherwise `atoll doctor` warns, unless the host uses BBR.
    echo 0 | ip netns exec "$1" tee /proc/sys/net/ipv4/tcp_slow_start_after_idle >/dev/null
    ip link add name "$1" type veth peer name eth0 netns "$1"
    ip link set dev "$1" up
    ip route add "$2" dev "$1"
    ip -netns "$1" -batch - <<END
link set dev lo up
link set dev eth0 up
address add $2/32 dev eth0
route add default via 10.0.0.1 dev eth0 onlink
END
}

mount -t tmpfs -o mode=755 none /run
mount -t tmpfs -o mode=755 none /var/lib
mkdir /run/etc /run/etc-work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work none /etc
echo "127.0.0.1 localhost" >/etc/hosts
getent passwd atoll >/dev/null || useradd --system --user-group --no-log-init atoll

# The user atoll cannot reach the program where it is.
mkdir /run/bin
touch /run/bin/atoll
mount --bind "$(command -v atoll)" /run/bin/atoll
for name in scp ssh sudo systemctl; do install "$SETUP/stand-in.sh" "/run/bin/$name"; done
PATH=/run/bin:$PATH

ip link set dev lo up
ip address add 10.0.0.1/32 dev lo
echo 1 >/proc/sys/net/ipv4/ip_forward
add_machine fra-1 10.0.1.10
add_machine iad-1 10.0.2.10
add_machine nrt-1 10.0.3.10
mkdir -p /etc/atoll /var/lib/atoll
mount --bind "$MACHINES/fra-1/etc" /etc/atoll
mount --bind "$MACHINES/fra-1/data" /var/lib/atoll
