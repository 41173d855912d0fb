#!/bin/bash
# The guest's part of test.sh. Each step runs in its own boot, and checks the shutdown of the previous one. Usage: steps.sh STEP
set -Eeuo pipefail
trap 'fail "line $LINENO: $BASH_COMMAND"' ERR

address=192.0.2.10
# The checks use the loopback port, which still answers while the mounts cannot reach the cluster.
admin() { atoll "$@" --endpoint http://127.0.0.1:7480 --token-file /root/authority/admin-token; }

fail() {
    journalctl --lines 60 --unit atoll --unit 'mnt-*' --unit writer >&2
    echo "FAILED: $1" >&2
    exit 1
}

eventually() {
    local deadline=$((SECONDS + 120))
    until "$@" >/run/attempt.log 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "'$*' still fails after 120 s: $(</run/attempt.log)"
        sleep 2
    done
}

expect() { "$@" || fail "expected: $*"; }
refute() { ! "$@" || fail "unexpected: $*"; }
property() { systemctl show --value --property "$2" "$1"; }
has() { [ "$(property "$1" "$2")" = "$3" ]; }
# logged BOOT UNIT PATTERN, where BOOT is 0 for this boot and -1 for the previous one.
logged() { journalctl --quiet --boot "$1" --unit "$2" --grep "$3"; }
mounts() { findmnt --types fuse.atoll --list --noheadings --output ID,TARGET; }

# Each file has the same content, which is too large to be stored inline. Nothing calls fsync.
write() { cat /root/content >"$1"; }
stored() { admin "$1" get "$2" "/$3" - | cmp - /root/content; }
uncommitted() {
    local names
    names=$(admin volume ls data) && [[ $names != *"$1"* ]]
}

# An outage drops all packets to the HTTPS port. If its unit is enabled, the next boot begins with one.
disconnect() { systemctl start outage; }
reconnect() { systemctl stop outage; }

deploy() {
    echo "The node starts as the deployment guide says, with its data on a network disk"
    install -d -o atoll -g atoll -m 700 /srv/disk
    echo "/srv/disk /var/lib/atoll none bind,_netdev 0 0" >>/etc/fstab
    systemctl daemon-reload
    atoll ca init authority >/dev/null
    atoll ca issue authority out/1 --node 1 --weight 500 --founder "fra-1,eu-central-1,$address" >/dev/null
    install -o atoll -g atoll -m 600 out/1/* /etc/atoll/
    systemctl enable --quiet --now atoll
    eventually admin volume list
    admin volume create data >/dev/null
    admin nfs create share >/dev/null
    (umask 077 && admin token create mounts --volume data --nfs share --write >/etc/atoll/mount-token)
    head -c 1M /dev/urandom >content

    local options=_netdev,nofail,endpoint=https://$address:7443,token-file=/etc/atoll/mount-token,ca-file=/etc/atoll/ca.pem
    local retry=retry=infinity,x-systemd.mount-timeout=infinity
    mkdir /mnt/data /mnt/share /mnt/on-demand
    cat >>/etc/fstab <<EOF
volume/data /mnt/data fuse.atoll $options,$retry,commit-every=0 0 0
nfs/share /mnt/share fuse.atoll $options,$retry 0 0
volume/data /mnt/on-demand fuse.atoll $options,noauto,x-systemd.automount,commit-every=0 0 0
EOF
    cat >/etc/systemd/system/outage.service <<EOF
[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=tc qdisc add dev lo ingress
ExecStart=tc filter add dev lo ingress protocol ip u32 match ip dport 7443 0xffff action drop
ExecStop=tc qdisc del dev lo ingress
[Install]
WantedBy=sysinit.target
EOF
    # A node that does not wait for the mounts stops during the sleep.
    cat >/etc/systemd/system/writer.service <<EOF
[Unit]
RequiresMountsFor=/mnt/data /mnt/share /mnt/on-demand
[Service]
RemainAfterExit=yes
ExecStop=sleep 10
ExecStop=sh -c 'tee /mnt/data/at-stop /mnt/share/at-stop >/mnt/on-demand/automount-at-stop </root/content'
EOF
    systemctl daemon-reload

    echo "A second mount -a changes nothing"
    mount -a
    local before
    before=$(mounts)
    expect test "$(wc -l <<<"$before")" = 2
    mount -a
    expect test "$(mounts)" = "$before"
    write /mnt/data/first
    write /mnt/share/first
    umount /mnt/data /mnt/share

    # No unit requires these two.
    mkdir /mnt/at-boot /mnt/by-hand
    cat >>/etc/fstab <<EOF
volume/data /mnt/at-boot fuse.atoll $options,$retry,commit-every=0,gid=4321,nodiratime 0 0
volume/data /mnt/by-hand fuse.atoll $options,noauto,commit-every=0 0 0
EOF
    useradd --create-home trainer
    install -m 644 content /srv/content
    # Usage: job FILE. It takes a while to save its checkpoint there, and keeps nothing open until then.
    install /dev/stdin /usr/local/bin/job <<'EOF'
#!/bin/sh
trap '' HUP
trap 'trap "" TERM; sleep 5; cat /srv/content >"$1"; exit' TERM
exec >/dev/null 2>&1
cat /proc/self/cgroup >"/tmp/started-${1##*/}"
while :; do sleep 1; done
EOF
}

# start_job USER FILE: runs the job in tmux, in a login session of its own.
start_job() {
    su --login "$1" --command "tmux new-session -d job $2"
    eventually grep user.slice "/tmp/started-${2##*/}"
}

check_hardening() {
    local pid
    pid=$(property atoll MainPID)
    expect grep -q "^Uid:.$(id -u atoll)\b" "/proc/$pid/status"
    expect grep -q '^NoNewPrivs:.1' "/proc/$pid/status"
    expect grep -q '^Seccomp:.2' "/proc/$pid/status"
    expect test -w "/proc/$pid/root/var/lib/atoll"
    refute test -w "/proc/$pid/root/etc/atoll"
    refute test -e "/proc/$pid/root/root/authority"
    refute test -e "/proc/$pid/root/dev/ubda"
}

# check_waits_for_commit COMMAND...: an outage delays the commit, so a command that does not wait returns too early.
check_waits_for_commit() {
    echo "$* returns only after the commit"
    write "/mnt/data/before-$1"
    disconnect
    "$@" &
    local command=$!
    sleep 5
    expect uncommitted "before-$1"
    [ -d /proc/$command ] || fail "$* returned before the commit"
    reconnect
    wait $command
    expect stored volume data "before-$1"
    eventually has /mnt/data ActiveState inactive
    systemctl start /mnt/data
}

check_mounted() {
    for point in /mnt/data /mnt/share; do
        eventually has $point SubState mounted
        expect cmp content $point/first
    done
}

check_retrying() {
    expect has multi-user.target ActiveState active
    for unit in mnt-data.mount mnt-share.mount; do
        eventually logged 0 $unit retrying
        expect has $unit SubState mounting
    done
}

normal_boot() {
    echo "The node and the mounts start at boot"
    expect has atoll SubState running
    refute journalctl --quiet --boot --grep 'ordering cycle'
    check_mounted
    eventually has /mnt/at-boot SubState mounted
    expect test "$(stat -c %g /mnt/at-boot/first)" = 4321
    check_hardening

    echo "The node restarts after a kill, and no restart ends a mount"
    local before
    before=$(mounts)
    expect has atoll NRestarts 0
    kill -KILL "$(property atoll MainPID)"
    eventually has atoll NRestarts 1
    eventually stored volume data first
    systemctl restart atoll
    write /mnt/share/after-restart
    expect stored nfs share after-restart
    mount -a
    expect test "$(mounts)" = "$before"

    check_waits_for_commit umount /mnt/data
    check_waits_for_commit systemctl stop /mnt/data

    echo "An automount mounts on access, and again after its unmount"
    expect has /mnt/on-demand ActiveState inactive
    write /mnt/on-demand/automounted
    umount /mnt/on-demand
    expect stored volume data automounted
    eventually has /mnt/on-demand ActiveState inactive
    expect cmp content /mnt/on-demand/automounted

    echo "Jobs in tmux wait for SIGTERM"
    install -d -o trainer /mnt/at-boot/jobs
    start_job trainer /mnt/at-boot/jobs/checkpoint
    su --login root --command "mount /mnt/by-hand"
    start_job root /mnt/by-hand/checkpoint-of-root

    echo "Shutting down with uncommitted changes"
    systemctl start writer
    write /mnt/data/before-shutdown
    expect uncommitted before-shutdown
    systemctl enable --quiet outage
}

cluster_stays_unreachable() {
    echo "The boot finishes without the cluster"
    check_retrying

    # No mount has reached the cluster in this boot, so none can have recovered a journal.
    echo "The shutdown committed all changes"
    eventually admin volume ls data
    for name in before-shutdown at-stop automount-at-stop jobs/checkpoint checkpoint-of-root; do
        expect stored volume data $name
    done
    expect stored nfs share at-stop
    refute logged -1 'mnt-*' 'Failed with result|Failed unmounting'
    refute journalctl --quiet --boot -1 --grep 'ordering cycle'
    # A slow umount could otherwise hide a missing order.
    local events
    events=$(journalctl --quiet --boot -1 --output cat _PID=1 | grep -E '^(Stopped session-.* trainer|Unmounting mnt-at)')
    expect grep -q '^Stopped' <<<"$events"
    expect grep -q '^Unmounting' <<<"${events##*$'\n'}"

    echo "Shutting down while the mounts retry"
}

cluster_returns() {
    echo "The mounts appear when the cluster returns"
    check_retrying
    reconnect
    check_mounted

    echo "Shutting down with uncommitted changes and without the cluster"
    write /mnt/data/before-outage
    disconnect
    expect uncommitted before-outage
}

recovery() {
    echo "systemd's journal has the failed commit"
    expect logged -1 mnt-data.mount 'status=32'
    expect logged -1 mnt-data.mount 'commit'
    eventually uncommitted before-outage

    echo "The mount recovers the changes"
    reconnect
    check_mounted
    expect cmp content /mnt/data/before-outage
    umount /mnt/data
    expect stored volume data before-outage
}

"$1"
