# yaml-language-server: $schema=../docs/workload.schema.json
#
# A machine runs on two hosts at once. With four nodes there is a spare host; the last node is the shared storage.
# Hosts are killed, paused and partitioned, and their clocks differ. Clients must never notice that the machine has moved.
#
about: a machine that survives its hosts, under kills, pauses, partitions, bad links and clock skew
target: vmware-ft
nodes: [3, 4]
clients: 5
rate: 100/s
duration: 3s

faults:
  - kill: { every: 600ms, lasts: 200ms }
  - pause: { every: 900ms, lasts: 300ms }
  - partition: { every: 700ms, lasts: 300ms }
  - links: { loss: 20%, duplicate: 10%, delay: 10ms, reorder: 10%, hold: 30ms, every: 900ms, lasts: 400ms }
  - clock: { kinds: [fast, slow, jump], every: 900ms, lasts: 300ms }
