# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/hole.yaml -n 100
#
about: ZooKeeper restarts after a sync of its leader failed
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
rate: 200/s
duration: 3s
recovery: 10s
swarm: false
faults:
  - disk: { kinds: [broken], victims: [leader], every: 700ms, lasts: 100ms }
  - power-cut: { victims: [all], every: 2s }
