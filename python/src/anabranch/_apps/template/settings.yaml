# Default settings, with the keys of federation.yaml. Changing them needs no new approval.
round.limit: 10
training:
  learning-rate: 0.05
  momentum: 0.9
  batch-size: 20
  # The app's own settings.
  extra:
    features: 4
    hidden: 16
