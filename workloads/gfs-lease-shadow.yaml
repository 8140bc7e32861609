# yaml-language-server: $schema=../docs/workload.schema.json
#
# Clients read from a shadow master (n6) while the master (n1) is down or unreachable. Its state may be old. It
# must say how old, and must never show a state that the master never had.
#
#     chaos run workloads/gfs-lease-shadow.yaml -n 1000 --sim
#
about: a shadow master serves reads while the master is down
allow_warnings: [fault-left-out]   # only the simulator can fill or corrupt the disk of a Rust node
target: { name: gfs-lease, options: { shadows: 1 } }
nodes: 6
clients: 5
rate: 200/s
duration: 4s
calm: 1500ms    # time for clients to reach a master that was killed last
keys: 4
operations: { create: 20, delete: 8, stat: 6, append: 16, snapshot: 1, read: 4, shadow-stat: 30, shadow-read: 15 }
timeouts: { attempt: 800ms, operation: 2s }

faults:
  - kill: { victims: [one, leader, leader, n6], every: 700ms, lasts: 300ms }   # the leader is the master
  - pause: { victims: [one, leader, n6], every: 900ms, lasts: 500ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 5%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - disk: { victims: [n1], sync: 20ms, every: 800ms, lasts: 600ms }

recovery: 3s
checks: [linearizable, lease-exclusive, lease-fencing, mutation-order, record-append, shadow-reads, no-crash, recovery]
