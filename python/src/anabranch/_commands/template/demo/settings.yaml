# Default settings, with the keys of federation.yaml. Changing them needs no new approval.
round.limit: 5
training:
  learning-rate: 0.05
  batch-size: 50
