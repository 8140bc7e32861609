# yaml-language-server: $schema=../docs/workload.schema.json
#
# A key/value store on Multi-Paxos, under kills, pauses, partitions and bad links.
#
about: three or five nodes replicate a key/value store, and leaders change
target: multi-paxos
nodes: [3, 5]
clients: 5
rate: 150/s
duration: 3s
keys: 3

faults:
  - kill: { victims: [one, minority, majority, all, leader], every: 900ms, lasts: 200ms }
  - pause: { victims: [one, leader], every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 500ms }
  - links: { delay: 2ms, jitter: 20ms, loss: 5%, duplicate: 10%, reorder: 20%, hold: 60ms, every: 700ms, lasts: 500ms }

recovery: 3s        # how soon after the last fault the cluster must serve again
tour: true
