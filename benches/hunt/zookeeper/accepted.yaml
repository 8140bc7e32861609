# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/accepted.yaml -n 100 --exact
#
about: the leader of ZooKeeper restarts after syncs failed at its election
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
rate: 30/s
duration: 8s
recovery: 10s
swarm: false
faults:
  - disk: { kinds: [broken], victims: [all], every: 4s, lasts: 400ms }
  - kill: { victims: [leader], when: leadership, every: 1s }
