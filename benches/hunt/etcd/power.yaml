# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/power.yaml -n 200 --exact
#
about: three etcd nodes that lose power again and again
target: etcd
nodes: 3
rate: 60/s
duration: 4s
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 300ms }
