# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nats-sid chaos run benches/hunt/nats/bits.yaml --exact -n 20
#
about: wrong bits on the disk of one server of three
target: nats
nodes: 3
clients: 3
rate: 20/s
operations: { append: 90, read: 10 }
duration: 20s
keys: 10
swarm: false
timeouts: { attempt: 2s, operation: 10s }
recovery: 60s
checks: [linearizable]    # a server that finds the damage may refuse to start
faults:
  - disk: { kinds: [bit-flip], victims: [n1], every: 2s, lasts: 10s }
  - kill: { victims: [n1, all], every: 3s }
