# A node of a cluster on real machines: docs/reference/configuration.md has every setting.
# `atoll ca issue --founder` writes a working file (docs/guides/deploy.md); this sample shows common additions.
node:
  id: 1
  name: fra-1
  region: eu-central-1
cluster:
  id: REPLACE-WITH-THE-ID-OF-CA-INIT
  name: production
data_dir: /var/lib/atoll
tls_dir: /etc/atoll
gossip_key_file: /etc/atoll/gossip-keys
admin_token_file: /etc/atoll/admin-token
listen:
  host: 0.0.0.0
  peer: 7400
  gossip: 7400
  # The API and the dashboard (docs/guides/security.md#encrypt-all-traffic). Plain HTTP is for this machine only.
  https: 7443
  http: 7480
  http_host: 127.0.0.1
advertise_host: 10.0.1.10
# The first nodes of the cluster, the same list on all of them. A node that joins later leaves it out and names seeds.
bootstrap:
  - {id: 1, name: fra-1, region: eu-central-1, peer: "10.0.1.10:7400", gossip: "10.0.1.10:7400"}
  - {id: 2, name: iad-1, region: us-east-1, peer: "10.0.2.10:7400", gossip: "10.0.2.10:7400"}
  - {id: 3, name: nrt-1, region: ap-northeast-1, peer: "10.0.3.10:7400", gossip: "10.0.3.10:7400"}
seeds: ["10.0.2.10:7400", "10.0.3.10:7400"]
limits:
  cache_bytes: 4294967296
  disk_reserve_bytes: 10737418240
  weight: 500
# The S3 API (docs/guides/s3.md).
# s3: {port: 7490, tls: true}
# File content in a bucket, with the disk as a cache (docs/guides/object-store.md). A node cannot switch back.
# object_store:
#   url: s3://BUCKET/PREFIX
#   region: eu-central-1
#   credentials_file: /etc/atoll/object-store.credentials
#   key_file: /etc/atoll/object-store.key
#   cache_bytes: 107374182400
# NFS for kernels, from the networks that the rules name (docs/guides/nfs.md).
# nfs:
#   port: 2049
#   default_access: none
#   privileged_ports: true
#   rules:
#     - {network: 10.0.0.0/16, access: read-write}
