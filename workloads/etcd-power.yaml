# yaml-language-server: $schema=../docs/workload.schema.json
#
# etcd fsyncs before it responds, so power cuts of any nodes lose nothing:
#
#     chaos run workloads/etcd-power.yaml --exact -n 100
#
about: three etcd nodes that lose power again and again
target: etcd
nodes: 3
clients: 5
rate: 150/s
duration: 4s
swarm: false
faults:
  - power-cut: { every: 1500ms, lasts: 300ms }
recovery: 10s
