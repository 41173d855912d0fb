# The programs before this one speak the older wires that this one speaks, and lack what came with the newer ones. One machine never gets
# this one back.
schema: 1
name: older-programs
title: Some machines go back to the programs before this one
map: aws
nodes: {us-east-1: 3, eu-west-1: 1, ap-northeast-1: 1}
filesystems:
  - {name: share, kind: nfs, home: us-east-1}
  - {name: data, kind: volume, home: us-east-1}
clients:
  - {filesystem: share}
  - {filesystem: data}
duration_s: 60
faults:
  - {at_s: 5, for_s: 30, upgrade: us-east-1/1, wire: [-5, -4]}
  - {at_s: 15, upgrade: us-east-1/2, wire: -5}
  - {at_s: 25, for_s: 20, upgrade: ap-northeast-1/1, wire: -5}
expect: {operations_min: 300, commits_min: 20, recovery_max_s: 60}
