round.limit: 12    # the stages take turns, so a multiple of their number ends with the last one
schedule.preset: scalefl
training:
  learning-rate: 0.01
  momentum: 0.9
  batch-size: 32
  extra:
    stages: 3
