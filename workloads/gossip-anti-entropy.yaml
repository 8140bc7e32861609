# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in gossip-rumor.yaml: random pairs of nodes compare what they know, again and again. An
# update that a node has missed reaches it later. The rest is the same.
#
about: random pairs of nodes compare what they know, and no update is missed
target: { name: gossip, options: { variant: anti-entropy } }
nodes: 5
clients: 3
rate: 60/s
duration: 1500ms
keys: 3

faults: []

settle: 3s      # 75 rounds
recovery: 1s
checks: [convergence, no-crash, recovery]
