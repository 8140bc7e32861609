# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/full.yaml -n 100 --exact
#
about: ZooKeeper restarts after its disks were full
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
keys: 50
duration: 3s
recovery: 20s
swarm: false
faults:
  - disk: { kinds: [full], victims: [all], every: 1500ms, lasts: 400ms }
  - kill: { victims: [all], every: 2s }
