# One release connects a Kubernetes cluster to one Atoll cluster. See docs/guides/kubernetes.md.

image:
  # Required: where you pushed the image of deploy/container/Dockerfile.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Required: the nodes of the nearest region, such as https://atoll.storage.svc:7443.
# Separate several addresses by commas; with --set, write each comma as '\,'.
endpoint: ""
# CA certificates to trust besides the system's, as PEM: --set-file ca=authority/ca.pem
ca: ""

# The name by which volumes select this driver. Each release needs its own.
driverName: csi.atoll.storage
# The kubelet's --root-dir.
kubeletDir: /var/lib/kubelet
# On each machine, STATE_DIR/DRIVER_NAME holds the mounts and their tokens. Do not change it while pods have mounts.
stateDir: /var/lib/atoll-csi

# The disk cache that the pods of a machine share, in DIR/DRIVER_NAME.
cache:
  enabled: true
  dir: /var/cache/atoll-csi
  size: 10GiB

claims:
  # Set this to provision claims: a Secret in the release's namespace whose key `token` may write to the classes' environments.
  secret: ""
  # Earlier values of `secret` that claims still use. The controller may read only these Secrets and `secret`.
  previousSecrets: []
  # The StorageClasses. Set one to null to omit it. Before you change one, or `secret`, delete it with kubectl.
  classes:
    atoll-shared:
      parameters: {kind: nfs, mode: "777"}
      reclaimPolicy: Delete
    atoll-versioned:
      parameters: {kind: volume, mode: "777"}
      reclaimPolicy: Delete
  images:
    provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
    resizer: registry.k8s.io/sig-storage/csi-resizer:v1.13.2
  # For each of the controller's three containers.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
  tolerations: []

# Mount processes outlive their mounter. They then use the machine's network, and run in its cgroup atoll-csi.
keepMounts: true
# RollingUpdate or OnDelete. The default is RollingUpdate, unless Helm finds a mounter that does not keep its mounts.
mounterUpdates: ""

# Report the problems of a mount as events of its pod. This needs a ClusterRole that creates events.
events: true

driver:
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  podAnnotations: {}

mounter:
  # The request reserves memory for all mounts of a machine. A limit covers them only without keepMounts.
  resources:
    requests: {cpu: 100m, memory: 512Mi}
  podAnnotations: {}

# Keeps the mounter from being evicted, or shut down, before the pods that depend on it.
priorityClassName: system-node-critical
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - operator: Exists
