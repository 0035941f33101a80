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

encoding:
  preset: dense-f32
