# yaml-language-server: $schema=../docs/workload.schema.json
#
# Basic Paxos: all nodes propose values for the same keys, and only one value may be chosen for each.
#
about: five nodes decide on one value per key, under kills, pauses, partitions and bad links
target: paxos
nodes: [3, 5]
clients: 8
rate: 200/s
duration: 2500ms
keys: 60

faults:
  - kill: { every: 500ms, lasts: 200ms }
  - pause: { every: 700ms, lasts: 200ms }
  - partition: { every: 600ms, lasts: 300ms }
  - links: { delay: 5ms, jitter: 20ms, loss: 10%, duplicate: 10%, reorder: 20%, hold: 50ms, every: 500ms, lasts: 400ms }

recovery: 3s        # how soon after the last fault the cluster must serve again
tour: true
