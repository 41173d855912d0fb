schema: 1
name: mount-failover
title: Mounts of both kinds fail over while nodes crash and replies are lost
map: aws
nodes: {us-east-1: 3, eu-west-1: 2, ap-northeast-1: 2}
filesystems:
  - {name: data, kind: volume, home: us-east-1}
  - {name: share, kind: nfs, home: us-east-1}
mounts:
  - {filesystem: data, per_region: 2}
  - {filesystem: share, per_region: 1}
duration_s: 70
faults:
  - {at_s: 8, for_s: 6, crash: eu-west-1/1}
  - {at_s: 16, for_s: 6, crash: "leader:data"}
  - {at_s: 26, for_s: 6, crash: "leader:share"}
  - {at_s: 36, for_s: 5, isolate: ap-northeast-1/1}
  - {at_s: 46, for_s: 5, isolate: "leader:data"}
  - {at_s: 56, for_s: 5, isolate: "leader:share"}
expect: {operations_min: 1000, recovery_max_s: 60}
