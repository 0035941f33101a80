# The memory budget is each site's own choice: max_memory in its site.yaml.
round.limit: 3
training:
  learning-rate: 0.005
  batch-size: 16
  extra:
    rank: 8       # 0 trains the layers themselves; see docs/examples.md
    tokens: 20    # longer texts are truncated
