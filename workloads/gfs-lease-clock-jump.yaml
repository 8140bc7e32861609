# yaml-language-server: $schema=../docs/workload.schema.json
#
# No lease survives this: the master's clock leaps ahead. The master then believes that a lease is over and
# grants a new one, but the old holder believes that its lease is still valid. Version numbers keep the data
# right all the same. Snapshots would be wrong, so this workload has none.
#
#     chaos run workloads/gfs-lease-clock-jump.yaml -n 100 --fail-fast
#
about: the master's clock leaps ahead, and a lease has two holders
target: gfs-lease
nodes: 5
clients: 5
rate: 150/s
duration: 3s
keys: 3
operations: { create: 12, delete: 4, stat: 16, append: 40, read: 30 }
timeouts: { attempt: 800ms, operation: 2s }
swarm: false
faults:
  - clock: { kinds: [jump], victims: [n1], jump: 600ms, every: 300ms, lasts: 100ms }
  - partition: { shapes: [one, one-way, halves], every: 500ms, lasts: 400ms }
checks: [lease-exclusive, mutation-order, record-append, no-crash]
expect: lease-exclusive
