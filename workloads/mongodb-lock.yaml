# yaml-language-server: $schema=../docs/workload.schema.json
#
# With protocol version 0, a member votes once in 30 seconds. If a new primary dies at once, there is no primary until
# that time is over, and the replica set is read-only. Here it is 3 seconds. The fix is in mongodb-terms.yaml.
#
#     chaos run workloads/mongodb-lock.yaml -n 20 --fail-fast
#
about: the new primary dies, and nobody may vote for the next one
target: { name: mongodb, options: { protocol: pv0, lock: 3s } }
nodes: 5
clients: 3
rate: 60/s
duration: 20s
keys: 1

steps:
  - await-leader: { within: 12s, not: [n1, n2, n3, n4] }
  - wait: 4s
  - kill: { nodes: [n5] }
  - await-leader: { within: 3s, not: [n5], as: second }
  - kill: { nodes: [second] }
  - await-leader: { within: 1800ms, not: [n5, second] }

settle: 8s
recovery: 2s
checks: [script, election-safety]
expect: script
