# yaml-language-server: $schema=../docs/workload.schema.json
#
# Three masters and three agents, while nodes are killed, paused and cut off. Each accepted task runs to its end, and
# never on two agents at the same time.
#
about: masters and agents after Mesos, under kills, pauses and partitions
target: scheduler
nodes: 6
clients: 5
rate: 60/s
duration: 5s
keys: 60
faults:
  - kill: { victims: [one, minority, leader], every: 900ms, lasts: 300ms }
  - pause: { victims: [one, leader], every: 1200ms, lasts: 800ms }
  - partition: { every: 1s, lasts: 700ms }
  - links: { jitter: 300ms, loss: 3%, duplicate: 5%, reorder: 5%, hold: 400ms, every: 1s, lasts: 700ms }
recovery: 5s
