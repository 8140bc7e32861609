# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/upgrade.yaml -n 100 --exact
#
about: a rolling upgrade from the machine's own OVSDB, under kills and partitions
target:
  run: PATH=/usr/sbin:/usr/bin sh benches/hunt/ovsdb/node.sh
  upgrade: sh benches/hunt/ovsdb/node.sh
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
  - upgrade: { every: 2s }
  - kill: { every: 3s }
  - partition: { every: 2s, lasts: 1s }
