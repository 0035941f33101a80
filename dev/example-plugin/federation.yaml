# SPDX-License-Identifier: Apache-2.0
federation: example

kafka:
  bootstrap-servers: localhost:9092
  replication-factor: 1

cohort:
  size: 3

aggregation:
  weighting: fednova
