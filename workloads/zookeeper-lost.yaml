# yaml-language-server: $schema=../docs/workload.schema.json
#
# ZooKeeper 3.8.0 loses acknowledged writes when its nodes start one after another. See docs/findings/zookeeper-lost.md.
#
#     chaos run workloads/zookeeper-lost.yaml -n 60 --fail-fast
#
about: ZooKeeper 3.8.0 loses acknowledged writes after a restart
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
clients: 5
rate: 150/s
duration: 8s

steps:
  - await-leader: { within: 5s, as: ahead }
  - cut: { nodes: [follower], as: behind }          # misses the next writes
  - wait: 1s
  - kill: { nodes: [n1, n2, n3] }
  - heal
  - start: { nodes: [ahead, behind] }
  - wait-between: { least: 1s, most: 2500ms }        # `ahead` leads, and sends `behind` what it missed
  - start: { nodes: [n1, n2, n3] }
  - wait: 3s

recovery: 15s
checks: [linearizable, election-safety, no-crash, recovery]
expect: linearizable
