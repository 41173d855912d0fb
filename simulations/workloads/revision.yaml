schema: 1
name: revision
title: The second version of a dataset
imitates: >
  A dataset that is put again after a few insertions, deletions and changes: what a store that
  names chunks by content has to move between regions, beside the size of the files.
seed: 106
repetitions: 3
concurrent_regions: false
inputs:
  large_files: 3
  large_file_size: 4MiB
  edits: 3
  edit_size: 4KiB
limits: {prepare_seconds: 12, cold_seconds: 1.5, warm_seconds: 0.5}
mix:
  put-revision: {cold: 1, warm: 0}
