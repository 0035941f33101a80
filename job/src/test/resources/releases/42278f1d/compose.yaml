# A federation with its choices spelled out; what is left out has the default of
# docs/configuration.md. Check it with: ./anabranch config check deploy/federation.yaml

federation: fashion

kafka:
  # In containers it has another name: there --set=kafka.bootstrap-servers=... takes its place.
  bootstrap-servers: localhost:9092
  replication-factor: 1

round:
  deadline: 2min
  quorum: 2
  limit: 30

# Three updates close a round; four clients are drawn, so that the slowest is not waited for.
cohort:
  size: 3
  over-selection: 1.3

training:
  epochs: 1
  batch-size: 20
  learning-rate: 0.05

# Each round trains the next stage of a model that is cut, with the weights of the curriculum.
# For a model without stages leave out both.
schedule:
  blocks: round-robin
curriculum:
  lambda: {from: 1, to: 0.1}
  gamma: {from: 0.1, to: 1}

# A running mean of versions, for ./anabranch model export --version average.
average:
  decay: 0.85
