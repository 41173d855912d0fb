# These clients keep their node, so each machine of the home region has its own.
schema: 1
name: stalled-disk
title: Each disk of the home region stalls in turn, and the others take over
map: aws
nodes: {us-east-1: 3, eu-west-1: 1, ap-northeast-1: 1}
filesystems:
  - {name: share, kind: nfs, home: us-east-1}
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: share, regions: [us-east-1], per_region: 3}
  - {filesystem: data, regions: [us-east-1], per_region: 3}
  - {filesystem: share, regions: [eu-west-1, ap-northeast-1]}
  - {filesystem: data, regions: [eu-west-1, ap-northeast-1]}
duration_s: 115
faults:
  - {at_s: 5, for_s: 25, stall_disk: us-east-1/1}
  - {at_s: 45, for_s: 25, stall_disk: us-east-1/2}
  - {at_s: 85, for_s: 25, stall_disk: us-east-1/3}
expect:
  recovery_max_s: 60
  gaps:
    - {work: nfs, regions: [us-east-1, eu-west-1, ap-northeast-1], max_s: 10}
    - {work: commit, regions: [us-east-1, eu-west-1, ap-northeast-1], max_s: 10}
