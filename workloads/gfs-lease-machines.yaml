# yaml-language-server: $schema=../docs/workload.schema.json
#
# The workload of gfs-lease.yaml on faulty machines. Every clock drifts within the bound that the leases allow
# (`drift`). Only the clocks of chunkservers leap, because no lease survives a leap of the master's clock: see
# gfs-lease-clock-jump.yaml. Full disks and bit flips need the simulator:
#
#     chaos run workloads/gfs-lease-machines.yaml -n 1000 --sim
#
about: clocks that drift and leap, disks that are slow, full, broken or corrupt
allow_warnings: [fault-left-out]   # only the simulator can fill or corrupt the disk of a Rust node
target: { name: gfs-lease, options: { drift: 25 } }
nodes: 5
clients: 5
rate: 150/s
duration: 4s
calm: 1500ms    # time for clients to reach a master that was killed last
keys: 3
timeouts: { attempt: 800ms, operation: 2s }

faults:
  - kill: { victims: [one, leader, minority], every: 900ms, lasts: 300ms }
  - pause: { victims: [one, leader], every: 900ms, lasts: 500ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
  - clock: { kinds: [fast, slow, strobe], victims: [one, minority, majority, leader], rate: 20%, period: 20ms, every: 600ms, lasts: 900ms }
  - clock: { kinds: [jump], victims: [n2, n3, n4, n5], jump: 400ms, every: 900ms, lasts: 300ms }
  - disk: { sync: 20ms, every: 900ms, lasts: 300ms }
  - disk: { kinds: [bit-flip], victims: [n2, n3, n4, n5], every: 500ms, lasts: 500ms }
  - kill: { victims: [n2, n3, n4, n5], every: 500ms, lasts: 30ms }   # a flipped bit is read at a start
  - slow: { step: 2ms, every: 1s, lasts: 500ms }

recovery: 3s
