# yaml-language-server: $schema=../docs/workload.schema.json
#
# A leader of ZooKeeper responds to `sync` without asking a quorum. After a pause it may not know yet that it was replaced,
# and then a read after `sync` is stale. See docs/findings/zookeeper-sync.md.
#
#     chaos run workloads/zookeeper-sync.yaml -n 100
#
about: reads of ZooKeeper after `sync` are stale at a leader that was paused
target: zookeeper
nodes: 3
clients: 50         # many, so that some ask while the leader is paused
rate: 100/s
duration: 10s
keys: 1
operations: { get: 70, put: 30 }
timeouts: { attempt: 3s, operation: 5s }
swarm: false
faults:
  - pause: { victims: [leader], every: 2s, lasts: 1500ms }
recovery: 15s
expect: linearizable
