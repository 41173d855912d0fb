schema: 1
name: shared-cache
title: Small records, shared and updated
imitates: >
  A cache or a job table of small records (Python's shelve with a lock file): workers read the
  latest state of a record and update others under a lock. A volume has no locks between hosts:
  its update reloads, replaces the record and commits only if nobody else changed it.
seed: 103
repetitions: 5
inputs:
  records: 40
  record_size: 4KiB
limits: {prepare_seconds: 10, cold_seconds: 1.8, warm_seconds: 0.8}
mix:
  read-latest: {cold: 2, warm: 2}
  update-record: {cold: 2, warm: 0}
  lock-cycle: {cold: 2, warm: 0}
