# yaml-language-server: $schema=../../../docs/workload.schema.json
#
# It depends on the speed of the machine, and may find nothing.
#
#     chaos run benches/hunt/zookeeper/rejected.yaml -n 60 --fail-fast
#
about: the leader rejects a follower that catches up, which then wins an election without the writes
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
