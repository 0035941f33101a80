# Default settings, with the keys of federation.yaml. Changing them needs no new approval.
round.limit: 5
# Compresses a large model for the sites' links. A small one is sent exactly.
encoding.preset: auto
training:
  learning-rate: 0.05
  batch-size: 50
