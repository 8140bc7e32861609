# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/full.yaml -n 100 --exact
#
about: servers of OVSDB restart after their disks were full
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client
  version: ovsdb-server --version
  ready: 'Status: cluster member'
  leader: 'term (\d+): elected leader'
nodes: 3
clients: 3
keys: 1
rate: 100/s
duration: 2s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - disk: { kinds: [full], victims: [majority], every: 600ms, lasts: 400ms }
  - kill: { victims: [all], every: 1200ms, lasts: 50ms }
