# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/restarts.yaml -n 100 --exact
#
about: etcd under graceful shutdowns, connection resets, narrow links and read errors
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
  - terminate: { every: 1500ms }
  - reset: { every: 2s }
  - links: { bandwidth: 100kB/s, every: 3s }
  - clock: { kinds: [back], jump: 5s, every: 3s }
  - disk: { kinds: [unreadable], every: 3s, lasts: 100ms }
