# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in mongodb-lock.yaml: with protocol version 1, a member votes once in a term, and the next
# term begins at once.
#
about: the new primary dies, and the next one is elected at once
target: { name: mongodb, options: { protocol: pv1, lock: 3s } }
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
