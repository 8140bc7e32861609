# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/join.yaml -n 100
#
about: servers of OVSDB lose power while they join their cluster
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client
  version: ovsdb-server --version
  leader: 'term (\d+): elected leader'
nodes: 3
clients: 3
keys: 10
rate: 60/s
duration: 3s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - power-cut: { every: 700ms }
  - disk: { kinds: [slow], victims: [all], every: 300ms, lasts: 1s, sync: 50ms }
