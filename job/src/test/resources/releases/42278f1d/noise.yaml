federation: demo
kafka:
  bootstrap-servers: localhost:9092
noise:
  by: job
  multiplier: 3
  adaptive: true
  epsilon: 8
stop:
  metric: loss
  target: 0.1
  patience: 3
