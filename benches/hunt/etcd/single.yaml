# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-3.4.16 chaos run benches/hunt/etcd/single.yaml --until-fail
#
about: a single member of etcd answers before its log is synced
target: etcd
nodes: 1
keys: 30
duration: 3s
recovery: 10s
swarm: false
faults:
  - power-cut: { every: 1s }
  - disk: { kinds: [slow], every: 300ms, lasts: 1s }
expect: linearizable
