# yaml-language-server: $schema=../docs/workload.schema.json
#
# Copies of messages are held back for as long as a lease lasts, while the two replicas of one file restart
# quickly. So orders, confirmations and responses arrive under a later version.
#
#     chaos run workloads/gfs-lease-late.yaml -n 1000 --sim
#
about: messages outlive leases and restarts
target: { name: gfs-lease, options: { replicas: 2 } }
nodes: 3
clients: 10
rate: 150/s
duration: 4s
calm: 1s
keys: 1
operations: { create: 4, append: 40, read: 50 }
timeouts: { attempt: 800ms, operation: 2s }

swarm: false
faults:
  - links: { reorder: 30%, hold: 400ms, duplicate: 30%, every: 500ms, lasts: 500ms }
  - kill: { victims: [n2, n3], every: 200ms, lasts: 20ms }

recovery: 3s
checks: [linearizable, lease-exclusive, lease-fencing, mutation-order, record-append, no-crash, recovery, promises]
