# yaml-language-server: $schema=../docs/workload.schema.json
#
# Why Raft needs joint consensus: here new members replace the old ones at once. For a moment some nodes count with the
# old members and others with the new ones, and both can elect a leader (Raft §6, figure 10). The fix is in
# raft-members.yaml.
#
#     chaos run workloads/raft-members-direct.yaml -n 100 --fail-fast
#
about: new members replace the old ones at once, and committed entries are lost
target: { name: raft, mutant: no-joint-consensus, options: { members: 3 } }
nodes: 5
clients: 5
rate: 100/s
duration: 6s
keys: 3

operations: { get: 20, put: 50, reconfigure: 30 }

swarm: false
faults:
  - kill: { victims: [leader], every: 600ms, lasts: 200ms }
  - partition: { shapes: [halves], every: 500ms, lasts: 400ms }

checks: [leader-completeness]
expect: leader-completeness
