# yaml-language-server: $schema=../docs/workload.schema.json
#
# The fix for the weakness in multicast-lost.yaml: nodes say what they have received, and others send the rest again.
#
about: lost messages are sent again, and the queue moves on
target: { name: multicast, options: { order: causal, retransmit: true } }
nodes: 5
clients: 5
rate: 100/s
duration: 1500ms
keys: 1
network: { delay: 1ms, jitter: 5ms, loss: 2% }

swarm: false
faults:
  - kill: { victims: [one], every: 400ms, lasts: 200ms }     # real processes use TCP, which hides the loss

settle: 3s
recovery: 1s
checks: [causal-order, delivery, no-crash, recovery]
