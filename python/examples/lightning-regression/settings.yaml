round.limit: 10
training:
  learning-rate: 0.03
  batch-size: 16
  epochs: 2
  extra:
    hidden: 16
