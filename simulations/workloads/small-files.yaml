schema: 1
name: small-files
title: A source tree, unpacked and walked
imitates: >
  A checkout or a package tree: small files put once, then listed, looked up and read
  from every region, while each region also writes, renames and removes files of its own. On a
  volume the writes are staged and a commit publishes them.
seed: 102
repetitions: 5
inputs:
  tree_files: 200
  tree_file_size: 64KiB
  write_size: 4KiB
limits: {prepare_seconds: 15, cold_seconds: 2.4, warm_seconds: 0.8}
mix:
  list: {cold: 2, warm: 2}
  stat: {cold: 4, warm: 4}
  open-read-close: {cold: 4, warm: 4}
  # The first round has no file to rename or remove, so two of each run.
  rename: {cold: 3, warm: 0}
  remove: {cold: 3, warm: 0}
  # After rename and remove, so that each commit has something to publish.
  create-write-close: {cold: 8, warm: 0}
  commit: {cold: 2, warm: 0}
  reload: {cold: 2, warm: 0}
  reload-local: {cold: 2, warm: 0}
