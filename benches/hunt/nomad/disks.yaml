# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with nomad-1.11.3 chaos run benches/hunt/nomad/disks.yaml -n 100
#
about: variables of Nomad while power and disks fail
target:
  run: sh benches/hunt/nomad/node.sh
  client: python3 -m benches.hunt.nomad.client
  version: nomad version
  leader: entering leader state
  patience: 40s
nodes: 3
clients: 3
keys: 10
rate: 30/s
duration: 12s
timeouts: { attempt: 1s, operation: 2s }
recovery: 60s
swarm: false
faults:
  - power-cut: { every: 6s }
  - disk: { kinds: [slow, full, broken], victims: [one, majority, all], every: 2s }
