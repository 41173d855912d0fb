# The new round trip exceeds the election timeout, so no leader lasts until Raft has adapted its timing.
schema: 1
name: slow-survivors
title: A voter is down, and the link between the other two becomes slow
map: aws
nodes: {us-east-1: 1, us-west-2: 1, eu-west-1: 1}
filesystems:
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: data, regions: [us-east-1], per_region: 3}
duration_s: 90
faults:
  - {at_s: 35, for_s: 55, crash: eu-west-1/1}
  - {at_s: 45, for_s: 45, shift: [us-east-1, us-west-2], by_ms: 700}
expect:
  recovery_max_s: 60
  gaps:
    - {work: commit, regions: [us-east-1], max_s: 20}
