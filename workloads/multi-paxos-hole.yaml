# yaml-language-server: $schema=../docs/workload.schema.json
#
# A weakness of many first versions of Multi-Paxos: the old leader dies while some of its commands reached no other
# node, and later ones did. The new leader finishes the later ones, but proposes nothing for the instances between them.
# Clients wait for ever, because commands are applied in order. With no-ops they do not: multi-paxos-filled.yaml.
#
#     chaos run workloads/multi-paxos-hole.yaml -n 100 --fail-fast
#
about: a new leader leaves holes in the log, and nothing is applied any more
target: { name: multi-paxos, options: { fill_holes: false, heartbeat: 500ms, patience: 1500ms } }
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
checks: [linearizable, one-value, state-machine-safety, no-hole, no-crash]
expect: no-hole
allow_warnings: [no-success]   # the hole may precede all commands
