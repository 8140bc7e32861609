# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/upgrade.yaml -n 100
#
about: a rolling upgrade from the machine's own etcd, under kills and partitions
target:
  run: sh benches/hunt/etcd/node.sh /usr/bin/etcd
  upgrade: sh benches/hunt/etcd/node.sh
  client: python3 -m benches.hunt.etcd.client
  version: etcd --version
  ready: ready to serve client requests
  leader: 'became leader at term (\d+)'
  patience: 30s
nodes: 3
clients: 3
keys: 10
rate: 60/s
duration: 12s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - upgrade: { every: 2s }
  - kill: { every: 3s }
  - partition: { every: 3s, lasts: 1s }
