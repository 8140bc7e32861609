# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with garage-2.2.0 chaos run benches/hunt/garage/disks.yaml -n 100
#
about: one server of Garage while power and disks fail
target:
  run: sh benches/hunt/garage/node.sh lmdb
  client: python3 -m benches.hunt.garage.client
  version: garage --version
nodes: 1
clients: 1    # objects are not linearizable if writes overlap
keys: 10
rate: 40/s
duration: 5s
timeouts: { attempt: 1s, operation: 2s }
recovery: 15s
swarm: false
faults:
  - power-cut: { every: 2s, lasts: 50ms }
  - disk: { kinds: [slow, full, broken], every: 400ms, lasts: 100ms }
