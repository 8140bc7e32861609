# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/leader.yaml -n 100 --exact
#
about: read-only transactions on a leader of OVSDB that is paused or cut off
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client leader
  version: ovsdb-server --version
  ready: 'Status: cluster member'
  leader: 'term (\d+): elected leader'
nodes: 3
clients: 6
keys: 1
rate: 60/s
duration: 10s
timeouts: { attempt: 3s, operation: 3s }
recovery: 40s
swarm: false
faults:
  - partition: { shapes: [leader], every: 1500ms, lasts: 2s }
  - pause: { victims: [leader], every: 1500ms, lasts: 1500ms }
