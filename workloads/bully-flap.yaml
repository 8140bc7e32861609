# yaml-language-server: $schema=../docs/workload.schema.json
#
# The classic Bully changes its leader whenever the node with the highest id returns. The variant in
# bully-precheck.yaml does not.
#
#     chaos run workloads/bully-flap.yaml -n 20 --fail-fast
#
about: the plain Bully changes its leader whenever the highest node restarts
target: { name: bully, options: { variant: plain } }
nodes: 5
clients: 3
rate: 60/s
duration: 5s
keys: 3
swarm: false
faults:
  - kill: { victims: [n5], every: 600ms, lasts: 400ms }
settle: 1s
leader_changes: 60      # per minute
checks: [stability, agreement, validity, termination, no-crash, recovery]
expect: stability
