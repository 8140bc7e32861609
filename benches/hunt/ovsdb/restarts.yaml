# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/restarts.yaml -n 100 --exact
#
about: OVSDB under graceful shutdowns, connection resets, narrow links and read errors
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client
  version: ovsdb-server --version
  ready: 'Status: cluster member'
  leader: 'term (\d+): elected leader'
nodes: 3
clients: 3
keys: 10
rate: 60/s
duration: 10s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - terminate: { every: 2s }
  - reset: { every: 1s }
  - links: { bandwidth: 100kB/s, every: 3s }
  - disk: { kinds: [unreadable], every: 2s, lasts: 100ms }
