# yaml-language-server: $schema=../docs/workload.schema.json
#
# A leader of JetStream serves reads without asking the others. An isolated one notices after 10 to 20 s that it lost
# its quorum, but the others elect a new leader after 4 to 9 s.
#
#     chaos run workloads/nats-leader.yaml -n 20
#
about: reads from an isolated leader of a JetStream stream are stale
target: { name: nats, options: { reads: leader } }
nodes: 3
clients: 9
rate: 60/s
duration: 20s
keys: 5
swarm: false
faults:
  - partition: { shapes: [leader], every: 3s, lasts: 16s }
recovery: 30s
expect: linearizable
