# Machines 1 and 3 are a majority of the volume's voters, but not of the catalog's. The machines without a replica cannot list its chunks
# meanwhile, and must keep them.
schema: 1
name: leaderless-listing
title: Nodes without a replica collect garbage while a volume has no leader
map: aws
nodes: {us-east-1: 6}
filesystems:
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: data, per_region: 2, large_one_in: 1, files: 20, think_ms: [100, 400]}
duration_s: 70
nodes_settings: {upkeep_interval_s: 1, garbage_grace_s: 6}
faults:
  - {at_s: 15, for_s: 40, crash: us-east-1/1}
  - {at_s: 15, for_s: 40, crash: us-east-1/3}
expect: {commits_min: 5, recovery_max_s: 60}
