# yaml-language-server: $schema=../docs/workload.schema.json
#
# The known weakness of the classic algorithm: a token is lost with the node that holds it, and the election never
# ends. n2 dies with n5's token, because it waits for the dead n3 to accept it until `ack_timeout`. The variant in
# ring-found.yaml recovers.
#
# n2 dies twice. In the simulator it has the token the first time, on real processes the second time, because there
# the first message of a node that has just started is lost.
#
#     chaos run workloads/ring-lost.yaml -n 100 --fail-fast
#
about: the plain ring loses its token, and no node starts again
target: { name: ring, options: { variant: plain, patience: 400ms, ack_timeout: 600ms } }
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
checks: [termination, script, no-crash]
expect: termination
