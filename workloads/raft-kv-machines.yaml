# yaml-language-server: $schema=../docs/workload.schema.json
#
# The store of raft-kv.yaml on faulty machines: clocks that drift and leap, disks that are slow, full or broken,
# and slow nodes. Full disks exist only in the simulator.
#
#     chaos run workloads/raft-kv-machines.yaml -n 1000 --sim
#
about: five Raft nodes on faulty machines
allow_warnings: [fault-left-out]   # only the simulator can fill or corrupt the disk of a Rust node
target: raft
nodes: 5
clients: 5
rate: 150/s
duration: 3s
keys: 3

faults:
  - kill: { every: 900ms, lasts: 300ms }
  - pause: { every: 900ms, lasts: 300ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - clock: { rate: 30%, jump: 400ms, period: 20ms, every: 600ms, lasts: 900ms }
  - disk: { sync: 20ms, every: 900ms, lasts: 300ms }   # slow, full or broken
  - slow: { step: 2ms, every: 1s, lasts: 500ms }

recovery: 3s
