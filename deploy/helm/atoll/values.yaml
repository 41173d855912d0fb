# One release runs the nodes of one region. See docs/guides/kubernetes.md.

image:
  # Required: where you pushed the image of deploy/container/Dockerfile.
  repository: ""
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

cluster:
  # Required: the id that `atoll ca init` printed.
  id: ""
  name: production

region: default
# Set this on a release that adds a region to a running cluster.
newRegion: false
replicas: 3

# The Secret with the files of issue-secret.sh. Defaults to the release's name.
secretName: ""

# Pod N has the node id firstNodeId + N * nodeIdStep. Ids must be unique across all releases of a cluster.
firstNodeId: 1
nodeIdStep: 1
# Exceptions by pod name, such as {atoll-1: 101}. A pod that has lost its volume needs an id that no node has ever had.
nodeIds: {}

# The founding nodes have the ids 1, 2, and so on. Never change these two values after the first start.
# By default the founders are the first `founderCount` pods of this release.
founderCount: 3
# For several regions, list them as {region, host}, identically in every release.
founders: []

# Nodes reach each other at POD.DOMAIN. Defaults to RELEASE-nodes.NAMESPACE.svc.cluster.local.
domain: ""

storage:
  size: 100Gi
  # Defaults to the Kubernetes cluster's default class.
  className: ""

# More keys of node.yaml (docs/reference/configuration.md).
config:
  # For an IPv6 or dual-stack cluster. "::" listens on both families, and the default only on IPv4.
  # listen: {host: "::"}
  # Cloud machines can be paused or live-migrated, which makes lease reads unsafe.
  lease_reads: false
  limits:
    cache_bytes: 536870912
  # The S3 API. Set it to null to turn it off.
  s3: {port: 7490, tls: true}
  # File content in a bucket. Add the files object-store.credentials and object-store.key (32 random bytes) to the Secret.
  # With a role (see serviceAccount), omit the credentials.
  # object_store:
  #   url: s3://BUCKET/PREFIX
  #   region: eu-central-1
  #   credentials_file: /run/atoll/object-store.credentials
  #   key_file: /run/atoll/object-store.key
  #   cache_bytes: 53687091200

# The nodes' identity, for a cloud role that may use the bucket. Set one of the two.
serviceAccount:
  # An existing ServiceAccount to use.
  name: ""
  # For the chart's own, RELEASE-nodes. For IRSA: {eks.amazonaws.com/role-arn: "arn:aws:iam::ACCOUNT:role/NAME"}
  annotations: {}

# More environment variables of the nodes, such as HTTPS_PROXY or AWS_ENDPOINT_URL_STS.
env: {}

# Kernel settings of the nodes' pods. With several regions, set {net.ipv4.tcp_slow_start_after_idle: 0}.
# Before Kubernetes 1.37, the kubelet must allow that one with --allowed-unsafe-sysctls, or it rejects the pods.
sysctls: {}

# The default file limit follows the memory limit, or else the request.
resources:
  requests: {cpu: "1", memory: 2Gi}

# The Service for clients.
service:
  type: ClusterIP
  # A session exists on one node. Some load balancers accept only None.
  sessionAffinity: ClientIP
  annotations: {}
  # Such as [IPv4, IPv6]. Defaults to the Kubernetes cluster's primary family. The first cannot change later.
  ipFamilies: []

# ScheduleAnyway prefers an even spread over zones. DoNotSchedule requires it, and needs machines that have a zone label.
zoneSpread: ScheduleAnyway
# Each pod reads its machine's zone from the Kubernetes API, which needs a ClusterRole. With false, it uses only its own zone label,
# which Kubernetes sets from 1.35 on.
zoneLookup: true
nodeSelector: {}
tolerations: []
podAnnotations: {}
