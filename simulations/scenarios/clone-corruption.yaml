# A clone that lives in one region must not count the corrupt copies there: deleting its source would free the intact ones.
schema: 1
name: clone-corruption
title: A volume is cloned into one region whose chunks decay
map: aws
nodes: {us-east-1: 1, eu-west-1: 1, ap-northeast-1: 1}
filesystems:
  - {name: data, kind: volume, home: us-east-1}
  - {name: share, kind: nfs, home: eu-west-1}
clients:
  - {filesystem: data, regions: [us-east-1], large_one_in: 1, files: 30, think_ms: [200, 800]}
  - {filesystem: data, regions: [us-east-1], clones: 8, think_ms: [2000, 5000]}
duration_s: 40
nodes_settings: {garbage_grace_s: 120}
faults:
  - {at_s: 5, decay: eu-west-1, chunks: 100, every_s: 6, times: 5}
expect: {commits_min: 5, recovery_max_s: 60}
