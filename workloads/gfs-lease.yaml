# yaml-language-server: $schema=../docs/workload.schema.json
#
# The Google File System's leases and record appends, under kills, pauses and network faults:
#
#     chaos run workloads/gfs-lease.yaml -n 1000
#
about: a master and four chunkservers, under all faults of real machines
target: gfs-lease
nodes: 5
clients: 5
rate: 150/s
duration: 4s
calm: 1500ms    # time for clients to reach a master that was killed last
keys: 3
timeouts: { attempt: 800ms, operation: 2s }

faults:
  - kill: { victims: [one, one, leader, minority, all], every: 900ms, lasts: 300ms }   # the leader is the master
  - pause: { victims: [one, one, leader, minority], every: 700ms, lasts: 600ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }

recovery: 3s
checks: [linearizable, lease-exclusive, lease-fencing, mutation-order, record-append, snapshot, no-crash, recovery, promises]
