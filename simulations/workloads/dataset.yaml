schema: 1
name: dataset
title: Large files read everywhere
imitates: >
  A training set or model weights: written once in the primary region, then read by workers in
  every region, partly in order (a whole shard) and partly at random (a record of a shard).
seed: 101
repetitions: 3
inputs:
  large_files: 3
  large_file_size: 128MiB
limits: {prepare_seconds: 25, cold_seconds: 8, warm_seconds: 0.6}
mix:
  read-1MiB-sequential: {cold: 128, warm: 4}
  read-4KiB-random: {cold: 16, warm: 8}
