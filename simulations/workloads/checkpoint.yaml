schema: 1
name: checkpoint
title: Checkpoints saved here, resumed there
imitates: >
  A training run that saves a checkpoint every so often and, after an interruption, resumes in
  another region from the latest one. A save ends durable and visible: renamed into place on the
  network file system, committed on the volume.
seed: 105
repetitions: 3
inputs:
  large_files: 3
  large_file_size: 32MiB
  checkpoint_size: 32MiB
limits: {prepare_seconds: 12, cold_seconds: 2.0, warm_seconds: 0.8}
mix:
  save-checkpoint: {cold: 1, warm: 0}
  resume: {cold: 1, warm: 1}
