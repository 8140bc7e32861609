# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/network.yaml -n 100 --exact
#
about: OVSDB under kills, pauses, partitions and wrong clocks
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client
  version: ovsdb-server --version
  ready: 'Status: cluster member'
  leader: 'term (\d+): elected leader'
nodes: [3, 5]
clients: 3
keys: 10
rate: 60/s
duration: 10s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - kill: { every: 3s }
  - pause: { every: 2s, lasts: 700ms }
  - partition: { every: 2s, lasts: 1s }
  - slow-link: { every: 1s, delay: 100ms }
  - clock: { every: 3s }
