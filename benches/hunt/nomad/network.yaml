# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nomad-1.11.3 chaos run benches/hunt/nomad/network.yaml -n 100
#
about: variables of Nomad under kills, pauses, partitions and wrong clocks
target:
  run: sh benches/hunt/nomad/node.sh
  client: python3 -m benches.hunt.nomad.client
  version: nomad version
  leader: entering leader state
  patience: 40s
nodes: 3
clients: 3
keys: 4
rate: 30/s
duration: 25s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - kill: { every: 7s }
  - pause: { every: 8s, lasts: 2s }
  - partition: { every: 6s, lasts: 3s }
  - slow-link: { every: 3s }
  - clock: { every: 4s }
