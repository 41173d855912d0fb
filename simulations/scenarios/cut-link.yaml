# A simulated connection takes up to 6 s to find that its link is cut. Each fault lasts much longer than the gaps that are allowed.
schema: 1
name: cut-link
title: One link is cut, and messages go through the third region
map: aws
nodes: {us-east-1: 3, eu-west-1: 2, ap-northeast-1: 1}
filesystems:
  - {name: share, kind: nfs, home: us-east-1}
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: share}
  - {filesystem: data}
duration_s: 160
faults:
  - {at_s: 5, for_s: 45, partition: [us-east-1, ap-northeast-1]}
  - {at_s: 60, for_s: 45, one_way: [eu-west-1, us-east-1]}
  - {at_s: 115, for_s: 45, partition: [us-east-1/1, us-east-1/2]}
expect:
  recovery_max_s: 60
  gaps:
    - {work: nfs, regions: [us-east-1, eu-west-1, ap-northeast-1], max_s: 15}
    - {work: commit, regions: [us-east-1, eu-west-1, ap-northeast-1], max_s: 15}
