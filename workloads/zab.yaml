# yaml-language-server: $schema=../docs/workload.schema.json
#
# The broadcast protocol of ZooKeeper. In half of the runs, two of the five nodes are observers.
#
about: ZAB with five nodes, under kills, pauses, partitions and bad links
target: { name: zab, options: { observers: [0, 2] } }
nodes: 5
clients: 5
rate: 100/s
duration: 3s
keys: 3

faults:
  - kill: { every: 600ms, lasts: 200ms }
  - pause: { every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 400ms }
  - links: { loss: 20%, duplicate: 10%, delay: 20ms, every: 900ms, lasts: 400ms }
tour: true
