# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/power.yaml -n 100
#
about: ZooKeeper under power cuts, slow disks and partitions
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
keys: 20
duration: 8s
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 2500ms }
  - power-cut: { when: leadership, every: 4s, lasts: 40ms }
  - disk: { kinds: [slow], every: 1s, lasts: 1s }
  - partition: { every: 3s, lasts: 1s }
