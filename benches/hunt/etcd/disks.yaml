# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/disks.yaml -n 100
#
about: etcd compacts and defragments while power and disks fail
target:
  run: sh benches/hunt/etcd/node.sh
  client: python3 -m benches.hunt.etcd.client
  version: etcd --version
  ready: ready to serve client requests
  leader: 'became leader at term (\d+)'
  patience: 30s
nodes: 3
clients: 3
keys: 10
rate: 60/s
duration: 6s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - power-cut: { every: 2s }
  - disk: { kinds: [slow, full, broken], every: 1s }
