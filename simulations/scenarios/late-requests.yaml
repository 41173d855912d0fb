# A cut this short closes no connection. Requests wait in it, and some arrive after their clients have given up.
schema: 1
name: late-requests
title: Short cuts deliver requests after their timeouts
map: aws
nodes: {us-east-1: 1, eu-west-1: 1}
filesystems:
  - {name: share, kind: nfs, home: us-east-1}
clients:
  - {filesystem: share, regions: [us-east-1], files: 2, large_one_in: 0}
  - {filesystem: share, regions: [eu-west-1], per_region: 6, files: 2, large_one_in: 0}
duration_s: 90
faults:
  - {at_s: 2, for_s: 2.9, partition: [us-east-1, eu-west-1], every_s: 4, times: 20}
expect: {operations_min: 500, recovery_max_s: 60}
