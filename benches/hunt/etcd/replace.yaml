# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/replace.yaml -n 100
#
about: a member of etcd is replaced again and again, under kills and partitions
target:
  run: while :; do sh benches/hunt/etcd/node.sh; sleep 1; done    # a new member ends if it meets one that is behind
  client: python3 -m benches.hunt.etcd.client
  version: etcd --version
  ready: ready to serve client requests
  leader: 'became leader at term (\d+)'
  patience: 30s
nodes: 3
clients: 3
keys: 10
rate: 30/s
duration: 25s
timeouts: { attempt: 1s, operation: 2s }
recovery: 40s
swarm: false
faults:
  - wipe: { victims: [n1], every: 8s }
  - kill: { every: 8s }
  - partition: { every: 8s, lasts: 1s }
  - clock: { every: 4s }
