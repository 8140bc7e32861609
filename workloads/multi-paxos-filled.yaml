# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in multi-paxos-hole.yaml: the new leader proposes a no-op for each instance for which no
# node accepted a command.
#
about: a new leader fills the holes in the log with no-ops
target: { name: multi-paxos, options: { fill_holes: true, heartbeat: 500ms, patience: 1500ms } }
nodes: 3
keys: 1

steps:
  - await-leader: { within: 8s, as: old }
  - kill: { nodes: [followers] }
  - submit: { count: 3, to: old }     # these reach no other node
  - wait: 20ms
  - start: { nodes: [down] }
  - wait: 150ms
  - submit: { count: 10, to: old }    # these do
  - wait: 30ms
  - cut: { nodes: [old] }             # it must not repeat the first ones
  - kill: { nodes: [old] }
  - await-leader: { within: 8s }

recovery: 2s
