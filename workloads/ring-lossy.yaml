# yaml-language-server: $schema=../docs/workload.schema.json
#
# The weakness of ring-lost.yaml on bad links: sometimes the network loses the token, and the election never ends.
# About one run in 15 shows it in the simulator. Real nodes use TCP, which mostly hides the loss.
#
#     chaos run workloads/ring-lossy.yaml -n 200 --sim
#
about: the network loses the plain ring's token, and no node starts again
modes: [sim]
target: { name: ring, options: { variant: plain, ack_timeout: 200ms } }
nodes: 5
clients: 3
rate: 60/s
duration: 2500ms
keys: 1

swarm: false
faults:
  - links: { loss: 40%, delay: 10ms, every: 500ms, lasts: 400ms }
  - kill: { victims: [leader], every: 500ms, lasts: 100ms }
  - kill: { victims: [minority, majority], every: 400ms, lasts: 100ms }

settle: 2s      # how long after the last fault elections may continue
recovery: 1s
checks: [termination, no-crash]
expect: termination
