# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/replace.yaml -n 100 --exact
#
about: a server of OVSDB is replaced again and again, under kills and partitions
target:
  run: sh benches/hunt/ovsdb/node.sh
  client: python3 -m benches.hunt.ovsdb.client
  version: ovsdb-server --version
  ready: 'Status: cluster member'
  leader: 'term (\d+): elected leader'
nodes: 5
clients: 3
keys: 10
rate: 60/s
duration: 14s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - wipe: { victims: [n3], every: 3s }
  - kill: { victims: [leader], every: 3s }
  - partition: { every: 2s, lasts: 1s }
