# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in ring-lost.yaml. n5's token is lost with n2 in the same way, but a node that waits
# too long for a token sends a new one.
#
about: the token is lost with the node that holds it, and participants start again
target: { name: ring, options: { variant: retry, patience: 400ms, ack_timeout: 600ms } }
nodes: 5
clients: 3
rate: 60/s
duration: 2s
keys: 1

steps:
  - await-leader: { within: 8s, not: [n1, n2, n3, n4] }
  - kill: { nodes: [n3, n5] }
  - start: { nodes: [n5] }
  - wait: 300ms
  - kill: { nodes: [n2] }
  - start: { nodes: [n2] }
  - wait: 600ms
  - kill: { nodes: [n2] }
  - start: { nodes: [n2, n3] }

settle: 2s      # how long after the last fault elections may continue
recovery: 1s
checks: [agreement, validity, termination, script, no-crash, recovery]
