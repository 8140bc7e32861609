# yaml-language-server: $schema=../docs/workload.schema.json
#
# A ZooKeeper node serves reads alone. It may not know of the last writes, unless the client calls `sync` before:
#
#     chaos run workloads/zookeeper-stale.yaml -n 100
#
about: reads of ZooKeeper without `sync` are stale
target: { name: zookeeper, options: { sync: false } }
nodes: 3
clients: 5
rate: 150/s
duration: 5s
faults:
  - pause: { victims: [one, leader], every: 1500ms, lasts: 700ms }
  - partition: { every: 1500ms, lasts: 900ms }
recovery: 15s
expect: linearizable
