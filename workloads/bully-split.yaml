# yaml-language-server: $schema=../docs/workload.schema.json
#
# The known weakness of the classic Bully: a node that does not respond counts as dead. So both sides of a
# partition elect a leader, and clients see two. The variant `quorum` in bully.yaml has no such weakness.
#
#     chaos run workloads/bully-split.yaml -n 20 --fail-fast
#
about: the plain Bully has two leaders at a time during a partition
target: { name: bully, options: { variant: plain } }
nodes: 5
clients: 5
rate: 200/s
duration: 2500ms
keys: 3
operations: { acquire: 20, release: 20, holder: 10, who: 100 }
swarm: false
faults:
  - partition: { shapes: [halves], every: 900ms, lasts: 700ms }
checks: [one-leader, no-crash]
expect: one-leader
