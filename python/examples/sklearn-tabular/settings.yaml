round.limit: 10
training:
  learning-rate: 0.002
  extra:
    alpha: 0.0001    # L2 penalty
