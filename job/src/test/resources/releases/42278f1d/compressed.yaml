federation: demo
kafka:
  bootstrap-servers: localhost:9092
auth: signed
round:
  trigger: fedbuff(3)
  max-weight-ratio: 10
encoding:
  preset: top-k(0.1, f16)
downlink:
  preset: top-k(0.1, f16)
aggregation:
  optimizer: adam
  clipping: relative
