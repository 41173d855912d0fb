#!/bin/sh
# The node itself. up.sh runs it in new namespaces. Usage: node.sh DIRECTORY
set -eu
if [ "$PPID" != 1 ] || [ "$(ip -o link | wc -l)" -gt 1 ]; then
    echo "only up.sh may run this" >&2
    exit 2
fi
address=10.244.0.1 services=10.96.0.0/16

# Files: everything that Kubernetes writes to a fixed path lands in DIRECTORY or in memory.
mount -t tmpfs tmpfs /run
mkdir -p /run/kube "$1/state/lib/kubelet"
mount --bind "$1" /run/kube
mount --bind /run/kube/state/lib /var/lib
mount --bind /run/kube/log /var/log
cd /run/kube/state
export PATH="/run/kube/tools/bin:$PATH" HOME="$PWD" KUBECONFIG="$PWD/kubeconfig" CONTAINERD_NAMESPACE=k8s.io

# In this cgroup namespace, the root of each hierarchy is the cgroup that up.sh made.
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
while IFS=: read -r _ controllers _; do
    hierarchy=${controllers#name=}
    mkdir "/sys/fs/cgroup/${hierarchy:-unified}"
    case $controllers in
    "") mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified ;;
    name=*) mount -t cgroup -o "none,$controllers" cgroup "/sys/fs/cgroup/$hierarchy" ;;
    *) mount -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/$hierarchy" ;;
    esac
done </proc/self/cgroup

# The kubelet would set these for the whole machine. It reads plain files instead, and protectKernelDefaults stops it from writing.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind -o ro "$file" "/proc/sys/${setting%=*}"
done
# Shared within this namespace only, as CSI drivers need.
mount --make-rshared /

hostname node
ip link set lo up
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add $address/24 dev pods
ip link set pods up promisc on
ip route add $services dev pods
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
printf 'nameserver %s\nsearch cluster.local\n' $address >resolv.conf
printf '127.0.0.1 localhost\n%s node\n' $address >hosts
mount --bind resolv.conf /etc/resolv.conf
mount --bind hosts /etc/hosts

start() { "$@" >"/var/log/$1.log" 2>&1 & }
await() {
    tries=0
    until "$@" >/var/log/await.log 2>&1; do
        [ $((tries += 1)) -le 120 ] || { echo "timed out: $*" >&2; cat /var/log/await.log >&2; exit 1; }
        sleep 1
    done
    echo "$(date +%T) ok: $*"
}

# One certificate serves every component, as server and as client.
key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 30"
# shellcheck disable=SC2086
{
    openssl req -x509 $key -subj /CN=ca -keyout ca.key -out ca.pem
    openssl req -x509 $key -subj /O=system:masters/CN=admin -CA ca.pem -CAkey ca.key -keyout admin.key -out admin.pem \
        -addext basicConstraints=CA:false \
        -addext "subjectAltName=IP:127.0.0.1,IP:$address,IP:10.96.0.1,DNS:node,DNS:kubernetes.default.svc"
} 2>/dev/null
cat >kubeconfig <<END
{"apiVersion": "v1", "kind": "Config", "current-context": "test",
 "clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "$PWD/ca.pem"}}],
 "users": [{"name": "test", "user": {"client-certificate": "$PWD/admin.pem", "client-key": "$PWD/admin.key"}}],
 "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}
END
chmod 600 kubeconfig

mkdir cni
cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "promiscMode": true,
 "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
# The OOM scores stay as they are: lowering one needs CAP_SYS_RESOURCE, which test machines may lack.
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/run/kube/tools/lib/cni", conf_dir = "$PWD/cni"}
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $PWD/ca.pem}}
tlsCertFile: $PWD/admin.pem
tlsPrivateKeyFile: $PWD/admin.key
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
protectKernelDefaults: true
oomScoreAdj: 0
failSwapOn: false
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubelet/flexvolume
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
syncFrequency: 10s
volumeStatsAggPeriod: 5s
# Images cannot be pulled again, and the disk is shared.
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
END
cat >kube-proxy.yaml <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $PWD/kubeconfig}
mode: nftables
clusterCIDR: 10.244.0.0/24
oomScoreAdj: 0
# Zero leaves the machine's conntrack settings alone.
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
cat >Corefile <<END
.:53 {
    bind $address
    errors
    kubernetes cluster.local in-addr.arpa {
        kubeconfig $PWD/kubeconfig test
        ttl 30
    }
}
END

start etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
    --listen-peer-urls http://127.0.0.1:2380
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address --service-cluster-ip-range $services \
    --tls-cert-file admin.pem --tls-private-key-file admin.key --client-ca-file ca.pem --authorization-mode RBAC --allow-privileged \
    --kubelet-client-certificate admin.pem --kubelet-client-key admin.key --kubelet-preferred-address-types InternalIP \
    --service-account-key-file admin.pem --service-account-signing-key-file admin.key \
    --service-account-issuer https://kubernetes.default.svc
start containerd --config containerd.toml
await ctr version

# Makes the image localhost/NAME:1 of a directory. Usage: image NAME ENTRYPOINT_JSON
image() {
    tar -C "$1" -cf layer.tar .
    printf '{"architecture": "%s", "os": "linux", "config": {"Env": ["PATH=/bin"], "Entrypoint": %s},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
        "$(dpkg --print-architecture)" "$2" "$(sha256sum layer.tar | cut -c-64)" >config.json
    printf '[{"Config": "config.json", "RepoTags": ["localhost/%s:1"], "Layers": ["layer.tar"]}]' "$1" >manifest.json
    tar -c manifest.json config.json layer.tar | ctr images import -
}
mkdir -p pause busybox/bin busybox/tmp
cp "$(command -v catatonit)" pause/pause
image pause '["/pause", "-P"]'
cp "$(command -v busybox)" busybox/bin
for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "busybox/bin/$applet"; done
image busybox '[]'
# Stands in for the CSI sidecars, and ignores their arguments.
cp -a busybox sidecar
image sidecar '["sh", "-c", "trap exit TERM; sleep 86400 & wait", "sh"]'

await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file ca.pem \
    --service-account-private-key-file admin.key --flex-volume-plugin-dir /var/lib/kubelet/flexvolume
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $address --node-labels topology.kubernetes.io/zone=a
start kube-proxy --config kube-proxy.yaml
start coredns -conf Corefile
await kubectl wait --for condition=Ready node/node --timeout 1s
await kubectl get serviceaccount default

# The pod is ready once it has resolved a Service's name and connected to its address.
kubectl run hello --image localhost/busybox:1 --image-pull-policy Never -- sh -c '
    trap exit TERM
    until nc -w 2 kubernetes.default.svc.cluster.local 443 -e true; do sleep 1; done
    echo hello
    sleep 86400 & wait'
await sh -c 'kubectl logs hello | grep "^hello"'
kubectl delete pod hello --wait=false

# There is no provisioner, so claims without a class bind to these volumes.
for number in $(seq 12); do
    mkdir -p "/var/lib/volumes/$number"
    cat <<END
{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "local-$number"}, "spec": {
 "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": "/var/lib/volumes/$number"},
 "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}}}
END
done | kubectl create -f -
touch ready
wait
