round.limit: 8
training:
  learning-rate: 0.2
  batch-size: 128
  extra:
    hidden: 16
noise:
  by: training
  multiplier: 1.5
  clip: 4          # a much smaller norm can suppress the rare class, whose gradients are the large ones
  epsilon: 3       # a site takes no round that would exceed this
  delta: 0.00001
