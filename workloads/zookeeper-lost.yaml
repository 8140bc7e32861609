# yaml-language-server: $schema=../docs/workload.schema.json
#
# ZooKeeper 3.8.0 loses acknowledged writes if a follower dies with the new epoch on its disk, but without the writes
# that belong to it. See docs/findings/zookeeper-lost.md.
#
#     chaos run workloads/zookeeper-lost.yaml --exact --until-fail
#
about: ZooKeeper 3.8.0 loses acknowledged writes after a restart
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
keys: 20
steps:
  - await-leader: { within: 5s, as: ahead }
  - cut: { nodes: [follower], as: behind }
  - submit: { count: 20, to: ahead }
  - wait: 2s
  - kill: { nodes: [n1, n2, n3] }
  - heal
  - start: { nodes: [ahead, behind] }
  - await-leader: { within: 20s }       # `behind` has just saved the epoch
  - kill: { nodes: [behind, ahead] }
  - cut: { nodes: [ahead] }
  - start: { nodes: [n1, n2, n3] }
  - await-leader: { within: 20s }       # and wins with it
  - wait: 1s
recovery: 15s
checks: [linearizable]
expect: linearizable
