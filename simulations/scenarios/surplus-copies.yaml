# The writer's own copy is often the last intact one. It may be freed only after the others have been read and repaired.
schema: 1
name: surplus-copies
title: Chunks decay while their writers free surplus copies
map: aws
nodes: {us-east-1: 6}
filesystems:
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: data, per_region: 6, large_one_in: 1, files: 60, think_ms: [500, 2000]}
duration_s: 40
nodes_settings: {upkeep_interval_s: 1, garbage_grace_s: 6}
faults:
  - {at_s: 8, decay: all, chunks: 100, every_s: 10, times: 3}
expect: {commits_min: 5, recovery_max_s: 60}
