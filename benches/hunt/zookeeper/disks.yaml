# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/disks.yaml -n 100
#
about: ZooKeeper while power and disks fail
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
keys: 20
duration: 5s
recovery: 20s
swarm: false
faults:
  - power-cut: { every: 4s }
  - disk: { kinds: [full, broken], victims: [one, majority, all], every: 2s }
