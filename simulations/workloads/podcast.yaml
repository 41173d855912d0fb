schema: 1
name: podcast
title: Raw audio, transcripts, pollers
imitates: >
  A transcription pipeline: raw audio is stored in the primary region, workers everywhere read it in
  order, publish a small transcript beside it by renaming it into place (on a volume: by a commit),
  and pollers list the folder of what is done.
seed: 104
repetitions: 3
inputs:
  large_files: 3
  large_file_size: 32MiB
  write_size: 8KiB
limits: {prepare_seconds: 12, cold_seconds: 4, warm_seconds: 0.6}
mix:
  poll: {cold: 4, warm: 4}
  read-1MiB-sequential: {cold: 32, warm: 3}
  publish: {cold: 4, warm: 0}
