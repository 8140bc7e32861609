# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with ovsdb-sid chaos run benches/hunt/ovsdb/disks.yaml -n 100
#
about: the database of Open vSwitch and OVN compacts its log while power and disks fail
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
  - power-cut: { every: 3s }
  - disk: { kinds: [slow, full, broken], victims: [one, majority, all], every: 1500ms }
