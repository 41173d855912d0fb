# Every tree counts as large, so snapshots are stored as pages, clones use seeds, and replicas load after their nodes have started.
schema: 1
name: large-trees
title: Stored pages and clones survive power failures, full disks and moving replicas
map: aws
storage: real
nodes: {us-east-1: 4, eu-west-1: 1, ap-northeast-1: 1}
filesystems:
  - {name: share, kind: nfs, home: us-east-1}
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: share, names_percent: 30, large_bytes: [5000, 50000], think_ms: [100, 600]}
  - {filesystem: data, large_bytes: [5000, 50000], think_ms: [100, 600]}
  - {filesystem: share, regions: [us-east-1], clones: 4, think_ms: [2000, 8000]}
  - {filesystem: data, regions: [eu-west-1], clones: 4, think_ms: [2000, 8000]}
duration_s: 60
nodes_settings:
  large_change_records: 4
  snapshot_entries: 30
  kept_log_entries: 4
  replica_grace_s: 10
  upkeep_interval_s: 5
  garbage_grace_s: 120
faults:
  - {at_s: 8, for_s: 3, crash: leader:share}
  - {at_s: 14, for_s: 25, crash: us-east-1/2}
  - {at_s: 18, for_s: 4, full_disk: eu-west-1/1}
  - {at_s: 26, fail_sync: ap-northeast-1/1}
  - {at_s: 44, for_s: 2, crash: all}
  - {at_s: 52, for_s: 3, crash: leader:data}
expect: {operations_min: 100, commits_min: 5, recovery_max_s: 120}
