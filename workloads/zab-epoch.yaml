# yaml-language-server: $schema=../docs/workload.schema.json
#
# A bug that ZooKeeper had several times (ZOOKEEPER-4643, ZOOKEEPER-4785): a follower stores the new epoch before
# the history that belongs to it. If it dies in between, its old history looks like the latest one. It can win the
# next election, and then committed writes are lost.
#
#     chaos run workloads/zab-epoch.yaml -n 100 --fail-fast
#
about: a follower stores the epoch before the leader's history, and committed writes are lost
target: { name: zab, mutant: zab-epoch-before-sync }
nodes: 5
clients: 5
rate: 100/s
duration: 4s
keys: 3

swarm: false
faults:
  - kill: { victims: [one, majority, all], every: 400ms, lasts: 150ms }
  - partition: { every: 600ms, lasts: 300ms }

checks: [leader-completeness]
expect: leader-completeness
